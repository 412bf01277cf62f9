// Parses the driver options of an endpoint (--driver-opt), which have Docker's names. Managers
// check those of a service, and workers apply them. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"

namespace shoal::manager {

inline constexpr std::string_view kIfnameOption = "com.docker.network.endpoint.ifname";

// The setting net.<family>.<table>.IFNAME.<name>=<value>.
struct InterfaceSysctl {
  std::string family;
  std::string table;
  std::string name;
  std::string value;
};

struct DriverOptions {
  std::string ifname;  // empty if the options name none
  std::vector<InterfaceSysctl> sysctls;
};

// Returns kInvalidArgument for a bad value. As in Docker, only a network plugin reads other keys.
Result<DriverOptions> parse_driver_options(const std::map<std::string, std::string>& options);
// Checks all that can be known about an overlay endpoint's options without its namespace.
Status check_driver_options(const std::map<std::string, std::string>& options);

}  // namespace shoal::manager
