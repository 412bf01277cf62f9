#include "model/ipam/ipam_driver.h"

#include "model/quote.h"

namespace shoal::manager {

Status check_ipam_settings(const NetworkSpec& spec) {
  if (!has_null_ipam(spec) || spec.subnets.empty()) return ok_status();
  return invalid_argument(
      "the null IPAM driver allocates no addresses: remove --subnet or --ipam-driver");
}

std::vector<std::string> ipam_warnings(const NetworkSpec& spec) {
  std::vector<std::string> out;
  if (has_ipam_plugin(spec)) return out;
  for (const auto& [key, value] : spec.ipam_options) {
    // Docker's only option selects round-robin allocation, which Shoal always uses.
    if (has_default_ipam(spec) && key == "com.docker.network.ipam.serial" && value == "true")
      continue;
    out.push_back("IPAM option " + quote_input(key) +
                  " is ignored: only IPAM plugins read options");
  }
  return out;
}

}  // namespace shoal::manager
