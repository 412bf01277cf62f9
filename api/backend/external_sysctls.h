// Decides whether another runtime's sysctls turn IPv6 off, by the rules for Shoal's own containers.
// Pure.
#pragma once

#include <string>

namespace shoal::api {

bool container_sysctl_disables_ipv6(const std::string& key, const std::string& value);
// `sysctls` is the value of the driver option com.docker.network.endpoint.sysctls.
bool endpoint_sysctls_disable_ipv6(const std::string& sysctls);

}  // namespace shoal::api
