#include "model/spec/ipv6_sysctls.h"

#include <algorithm>

#include "model/container/ipv6_option.h"

namespace shoal {

bool container_disables_ipv6(const containers::ContainerSpec& spec) {
  for (const auto& sysctl : spec.sysctls()) {
    std::string key = sysctl.first;
    std::ranges::replace(key, '/', '.');
    if (key != "net.ipv6.conf.all.disable_ipv6" && key != "net.ipv6.conf.lo.disable_ipv6") continue;
    if (manager::is_sysctl_on(sysctl.second)) return true;
  }
  return false;
}

bool task_disables_ipv6(const manager::TaskSpec& task) {
  // The leader calls this for every task, and few specs need to be parsed.
  if (task.container.find("disable_ipv6") == std::string::npos) return false;
  containers::ContainerSpec spec;
  return spec.ParseFromString(task.container) && container_disables_ipv6(spec);
}

}  // namespace shoal
