#include "model/container/ipv6_option.h"

#include "model/container/driver_options.h"
#include "model/quote.h"

namespace shoal::manager {

bool is_sysctl_on(std::string_view value) {
  return value.find_first_not_of("0x- \t\n") != std::string_view::npos;
}

bool options_disable_ipv6(const Labels& driver_options) {
  const Result<DriverOptions> parsed = parse_driver_options(driver_options);
  if (!parsed) return false;
  bool disabled = false;
  for (const InterfaceSysctl& each : parsed->sysctls) {
    if (each.family == "ipv6" && each.name == "disable_ipv6") disabled = is_sysctl_on(each.value);
  }
  return disabled;
}

void append_disable_ipv6(std::string& sysctls) {
  if (!sysctls.empty() && !sysctls.ends_with(',')) sysctls += ',';
  sysctls += "net.ipv6.conf.IFNAME.disable_ipv6=1";
}

void drop_disabled_ipv6(const Labels& driver_options, std::vector<Prefix>& addresses) {
  if (!options_disable_ipv6(driver_options)) return;
  std::erase_if(addresses, [](const Prefix& address) { return address.ip.is_v6(); });
}

Status check_has_family(const Labels& driver_options, const NetworkSpec& network) {
  if (!network.no_ipv4 || !options_disable_ipv6(driver_options)) return ok_status();
  return invalid_argument("the sysctl disable_ipv6 leaves no address on network " +
                          quote_input(network.name) +
                          ", which has no IPv4: remove the sysctl, or use another network");
}

}  // namespace shoal::manager
