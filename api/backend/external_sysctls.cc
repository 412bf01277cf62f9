#include "api/backend/external_sysctls.h"

#include "model/container/ipv6_option.h"
#include "model/spec/ipv6_sysctls.h"

namespace shoal::api {

bool container_sysctl_disables_ipv6(const std::string& key, const std::string& value) {
  containers::ContainerSpec spec;
  (*spec.mutable_sysctls())[key] = value;
  return container_disables_ipv6(spec);
}

bool endpoint_sysctls_disable_ipv6(const std::string& sysctls) {
  return manager::options_disable_ipv6({{manager::kEndpointSysctlsOption, sysctls}});
}

}  // namespace shoal::api
