#include "model/spec/runtime.h"

#include "model/placement/runtime.h"
#include "model/quote.h"
#include "model/settings/service_labels.h"

namespace shoal {
namespace {

// The clients of earlier releases send `--runtime runc` under this key too.
constexpr char kRuntimeSetting[] = "Runtime";

}  // namespace

std::string runtime_of(const containers::ContainerSpec& spec) {
  const auto found = spec.client_settings().find(kRuntimeSetting);
  return found == spec.client_settings().end() ? "" : found->second;
}

void set_runtime(const std::string& name, containers::ContainerSpec& spec) {
  if (name.empty()) {
    spec.mutable_client_settings()->erase(kRuntimeSetting);
  } else {
    (*spec.mutable_client_settings())[kRuntimeSetting] = name;
  }
}

Status check_runtime(const containers::ContainerSpec& spec) {
  const std::string name = runtime_of(spec);
  return name.empty() ? ok_status() : manager::check_runtime_name(name);
}

Status choose_task_runtime(manager::ServiceSpec& spec) {
  // check_tasks_can_run() refuses a container that cannot be parsed.
  containers::ContainerSpec container;
  const std::string set =
      container.ParseFromString(spec.task.container) ? runtime_of(container) : "";
  const std::string labeled = manager::parse_service_labels(spec).runtime;
  if (!set.empty() && !labeled.empty() && set != labeled) {
    return invalid_argument("the service's runtime " + quote_input(set) + " conflicts with label " +
                            manager::kRuntimeLabel + "=" + labeled +
                            ": remove the label, or clear the setting with --runtime \"\"");
  }
  if (!set.empty()) SHOAL_TRY(manager::check_runtime_name(set));
  spec.task.runtime = set.empty() ? labeled : set;
  return ok_status();
}

}  // namespace shoal
