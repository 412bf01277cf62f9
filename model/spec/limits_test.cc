#include "model/spec/limits.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

namespace shoal {
namespace {

using Spec = containers::ContainerSpec;

std::string limit_error(const Status& status) { return status ? "" : status.error().message; }

struct LimitCase {
  const char* what;
  size_t limit;
  std::function<void(Spec&, size_t)> fill;
};

// Returns a `fill` function that calls `add` once for each entry.
std::function<void(Spec&, size_t)> each_entry(void (*add)(Spec&, const std::string&)) {
  return [add](Spec& spec, size_t count) {
    for (size_t i = 0; i < count; ++i) add(spec, "k" + std::to_string(i));
  };
}

const LimitCase kLimitCases[] = {
    {"environment variables", 16'384,
     each_entry([](Spec& spec, const std::string& key) { spec.add_env(key + "=1"); })},
    {"bytes in the environment variable \"A\"", 131'071,
     [](Spec& spec, size_t size) { spec.add_env("A=" + std::string(size - 2, 'x')); }},
    {"bytes in all arguments", 1'048'576,
     [](Spec& spec, size_t size) {
       for (size_t i = 0; i < size / 1024; ++i) spec.add_command(std::string(1024, 'x'));
       spec.add_command(std::string(size % 1024, 'x'));
     }},
    {"labels", 4096,
     each_entry([](Spec& spec, const std::string& key) { (*spec.mutable_labels())[key] = ""; })},
    {"bytes in all labels", 1'048'576,
     [](Spec& spec, size_t size) { (*spec.mutable_labels())["a"].resize(size - 1, 'x'); }},
    {"entries in mounts", 1024, each_entry([](Spec& spec, const std::string& key) {
       spec.add_mounts()->set_target("/" + key);
     })},
    {"entries in sysctls", 1024,
     each_entry([](Spec& spec, const std::string& key) { (*spec.mutable_sysctls())[key] = ""; })},
    {"published ports", 32'768,
     [](Spec& spec, size_t count) {
       spec.add_networks()->mutable_spec()->add_ports("1-" + std::to_string(count));
     }},
    {"exposed ports", 131'072, [](Spec& spec, size_t count) {
       spec.add_exposed("1-65535");
       spec.add_exposed("1-65535/udp");
       spec.add_exposed("1-" + std::to_string(count - 131'070) + "/sctp");
     }}};

TEST(Limits, EachIsReachableAndNamedWhenExceeded) {
  for (const auto& [what, limit, fill] : kLimitCases) {
    Spec at;
    fill(at, limit);
    EXPECT_EQ(limit_error(check_container_limits(at)), "") << what;
    Spec above;
    fill(above, limit + 1);
    const std::string expected = std::string("too many ") + what + ": " +
                                 std::to_string(limit + 1) + " (the limit is " +
                                 std::to_string(limit) + ")";
    EXPECT_EQ(limit_error(check_container_limits(above)), expected);
    manager::ServiceSpec service;
    service.task.container = above.SerializeAsString();
    EXPECT_EQ(limit_error(check_service_limits(service)), expected);
  }
}

TEST(Limits, HostPortsOfAServiceAreThoseOfOneContainer) {
  manager::ServiceSpec service;
  service.ports.resize(kMaxContainerPorts + 1);
  EXPECT_EQ(limit_error(check_service_limits(service)), "");
  for (manager::ServicePort& port : service.ports) port.mode = manager::PublishMode::kHost;
  EXPECT_THAT(limit_error(check_service_limits(service)), testing::HasSubstr("mode=host: 32769"));
}

}  // namespace
}  // namespace shoal
