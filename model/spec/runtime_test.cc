#include "model/spec/runtime.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal {
namespace {

manager::ServiceSpec service_with_runtime(const std::string& setting, const std::string& label) {
  containers::ContainerSpec container;
  set_runtime(setting, container);
  manager::ServiceSpec spec;
  spec.task.container = container.SerializeAsString();
  spec.task.runtime = "of-the-stored-spec";
  if (!label.empty()) spec.labels["shoal.runtime"] = label;
  return spec;
}

// Returns the task's runtime, or the error.
std::string chosen_runtime(const std::string& setting, const std::string& label) {
  manager::ServiceSpec spec = service_with_runtime(setting, label);
  const Status chosen = choose_task_runtime(spec);
  return chosen ? spec.task.runtime : chosen.error().message;
}

TEST(TaskRuntime, ComesFromTheSettingOrTheLabel) {
  EXPECT_EQ(chosen_runtime("", ""), "");
  EXPECT_EQ(chosen_runtime("crun", ""), "crun");
  EXPECT_EQ(chosen_runtime("", "nvidia"), "nvidia");
  EXPECT_EQ(chosen_runtime("crun", "crun"), "crun");
  EXPECT_THAT(chosen_runtime("crun", "nvidia"), testing::HasSubstr("conflicts with label"));
  EXPECT_THAT(chosen_runtime("/bin/sh", ""), testing::HasSubstr("invalid runtime name"));
}

}  // namespace
}  // namespace shoal
