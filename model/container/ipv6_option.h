// An endpoint whose driver options set net.ipv6.conf.IFNAME.disable_ipv6 has no IPv6 address, as in
// Docker. Every endpoint of a container that disables IPv6 gets that option. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::manager {

inline constexpr char kEndpointSysctlsOption[] = "com.docker.network.endpoint.sysctls";

// Returns whether the kernel reads `value` as a number other than 0.
bool is_sysctl_on(std::string_view value);

bool options_disable_ipv6(const Labels& driver_options);

// `sysctls` is a value of kEndpointSysctlsOption.
void append_disable_ipv6(std::string& sysctls);

// Removes the IPv6 addresses if the options disable IPv6.
void drop_disabled_ipv6(const Labels& driver_options, std::vector<Prefix>& addresses);

// Returns kInvalidArgument if the endpoint would have no address at all.
Status check_has_family(const Labels& driver_options, const NetworkSpec& network);

}  // namespace shoal::manager
