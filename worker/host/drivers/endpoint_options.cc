#include "worker/host/drivers/endpoint_options.h"

#include <algorithm>

#include "model/quote.h"

namespace shoal::worker {

Result<EndpointOptions> parse_endpoint_options(const std::map<std::string, std::string>& options) {
  const manager::DriverOptions parsed = SHOAL_TRY(manager::parse_driver_options(options));
  EndpointOptions out{parsed.ifname};
  for (const manager::InterfaceSysctl& sysctl : parsed.sysctls) {
    out.sysctls.push_back({sysctl.family, sysctl.table, sysctl.name, sysctl.value});
  }
  return out;
}

Status take_ifname(const std::map<std::string, std::string>& options, std::string& ifname) {
  const EndpointOptions parsed = SHOAL_TRY(parse_endpoint_options(options));
  if (parsed.ifname.empty() || parsed.ifname == ifname) return ok_status();
  if (!ifname.empty()) {
    return invalid_argument("conflicting interface names: " + quote_input(ifname) + " and option " +
                            std::string(manager::kIfnameOption) + "=" + quote_input(parsed.ifname) +
                            "; remove one of them");
  }
  ifname = parsed.ifname;
  return ok_status();
}

Status check_link_local(const std::vector<Ip>& addresses) {
  if (addresses.size() > kMostLinkLocal) {
    return invalid_argument(std::to_string(addresses.size()) +
                            " link-local addresses are too many: the maximum is " +
                            std::to_string(kMostLinkLocal));
  }
  for (const Ip& ip : addresses) {
    if (ip.is_link_local()) continue;
    return invalid_argument(
        ip.str() +
        " is not a link-local address: expected an address in 169.254.0.0/16 or fe80::/10; use "
        "--ip or --ip6 for an address in the network's subnet");
  }
  return ok_status();
}

std::vector<Prefix> link_local_of(const manager::EndpointSpec& spec) {
  std::vector<Prefix> out;
  for (const Ip& ip : spec.link_local) {
    const Prefix address{ip, static_cast<uint8_t>(ip.is_v4() ? 16 : 64)};
    const bool twice = std::find(out.begin(), out.end(), address) != out.end();
    if (ip.is_link_local() && !twice && out.size() < kMostLinkLocal) out.push_back(address);
  }
  return out;
}

}  // namespace shoal::worker
