#include "model/ipam/ipam_driver.h"

#include "model/quote.h"

namespace shoal::manager {

Status check_ipam_settings(const NetworkSpec& spec) {
  if (has_ipam_plugin(spec)) return ok_status();
  const bool null = has_null_ipam(spec);
  if (null && !spec.subnets.empty()) {
    return invalid_argument(
        "the null IPAM driver allocates no addresses: remove --subnet or --ipam-driver");
  }
  for (const auto& [key, value] : spec.ipam_options) {
    // Docker's only option selects round-robin allocation, which Shoal always uses.
    if (!null && key == "com.docker.network.ipam.serial" && value == "true") continue;
    std::string option = key;
    option.append("=").append(value);
    return invalid_argument(std::string("the ") + (null ? "null" : "default") +
                            " IPAM driver does not support the option " + quote_input(option) +
                            ": remove --ipam-opt, or name a plugin with --ipam-driver");
  }
  return ok_status();
}

}  // namespace shoal::manager
