#include "manager/control/network_spec.h"

#include <algorithm>
#include <array>

#include "base/types/error_reason.h"
#include "base/types/number.h"
#include "manager/control/encryption.h"
#include "model/ipam/ipam_driver.h"
#include "model/ipam/subnet_index.h"
#include "model/lan_options.h"
#include "model/network_options.h"
#include "model/rules/rules.h"

namespace shoal::manager::control {
namespace {

constexpr std::string_view kOverlay = "overlay";
// The drivers of local networks.
constexpr std::string_view kOtherDrivers[] = {"bridge", "host", "ipvlan", "macvlan", "none"};
constexpr std::string_view kMtuOption = "com.docker.network.driver.mtu";
// Docker's "dsr" shows a task its client's address, which Shoal always does.
constexpr std::array<std::string_view, 8> kOptions = {
    kEncryptedOption, kEncryptionOption,    kMtuOption,        kVniOption,
    kMulticastOption, kMulticastRateOption, kSpoofCheckOption, "dsr"};
constexpr uint32_t kSmallestMtu = 68;  // RFC 791
constexpr uint32_t kLargestMtu = 65535;

Status check_driver(std::string_view driver) {
  if (driver == kOverlay) return ok_status();
  const auto* end = std::end(kOtherDrivers);
  if (std::find(std::begin(kOtherDrivers), end, driver) != end) {
    return invalid_argument("driver \"" + std::string(driver) +
                            "\" creates local networks: add --scope swarm, or use \"overlay\"");
  }
  return invalid_argument("unknown driver \"" + printable(driver) + "\": use \"overlay\"")
      .because(ErrorReason::kUnknownDriver);
}

Status bad_value(std::string_view key, const std::string& value, const std::string& possible) {
  return invalid_argument("invalid option " + std::string(key) + "=\"" + printable(value) +
                          "\": " + possible);
}

// The underlay's, in bytes; 0: that of the path, as without it.
Status check_mtu(const std::string& text) {
  const std::optional<uint32_t> mtu = parse_number<uint32_t>(text);
  if (mtu && (*mtu == 0 || (*mtu >= kSmallestMtu && *mtu <= kLargestMtu))) return ok_status();
  return bad_value(
      kMtuOption, text,
      "expected " + std::to_string(kSmallestMtu) + " to " + std::to_string(kLargestMtu) + " bytes");
}

Status check_back_end(const std::string& value) {
  if (value == kAutoBackEnd || value == kTunnelBackEnd || value == kEspBackEnd) return ok_status();
  return bad_value(kEncryptionOption, value, "expected auto, tunnel or esp");
}

// Who names a back end wants it used.
Status settle_encryption(std::map<std::string, std::string>& options, bool by_default) {
  const auto back_end = options.find(std::string(kEncryptionOption));
  const auto encrypted = options.find(kEncryptedOption);
  if (back_end != options.end()) SHOAL_TRY(check_back_end(back_end->second));
  if (encrypted == options.end()) {
    if (by_default || back_end != options.end()) options.emplace(kEncryptedOption, "");
    return ok_status();
  }
  // Docker encrypts whatever the value is. Here "false" means what it says.
  if (SHOAL_TRY(parse_boolean_option(kEncryptedOption, encrypted->second))) return ok_status();
  if (back_end != options.end()) {
    return invalid_argument("encrypted=" + encrypted->second + " and encryption=" +
                            back_end->second + " contradict each other: remove one of them");
  }
  options.erase(encrypted);
  return ok_status();
}

Status check_options(const std::map<std::string, std::string>& options) {
  const auto mtu = options.find(std::string(kMtuOption));
  if (mtu != options.end()) SHOAL_TRY(check_mtu(mtu->second));
  return check_supported_options(options);
}

// The node that received the request has checked the options, because only it has the drivers.
Status check_swarm_scope(const NetworkSpec& spec) {
  if (!can_have_swarm_scope(spec.driver) || spec.config_only || spec.ingress) {
    return invalid_argument("only a bridge, ipvlan or macvlan network can be given swarm scope");
  }
  if (!spec.no_ipv4) return ok_status();
  return invalid_argument(
      "IPv4 cannot be disabled in a Swarm scoped network: remove --ipv4=false, or set it on a "
      "config-only network");
}

}  // namespace

Result<NetworkSpec> normalise(NetworkSpec spec, bool encrypt_by_default) {
  if (spec.driver.empty()) spec.driver = kOverlay;
  spec.sent_options.clear();
  if (spec.swarm_scope) {
    SHOAL_TRY(check_swarm_scope(spec));
    return spec;
  }
  SHOAL_TRY(check_driver(spec.driver));
  if (spec.config_only || !spec.config_from.empty()) {
    return invalid_argument(
        "config-only networks are local to one host and do not work with the overlay driver: "
        "remove " +
        std::string(spec.config_only ? "--config-only" : "--config-from") +
        ", or use a local driver such as \"bridge\"");
  }
  SHOAL_TRY(check_options(spec.options));
  SHOAL_TRY(parse_lan_options(spec.options));
  SHOAL_TRY(check_ipam_settings(spec));
  SHOAL_TRY(settle_encryption(spec.options, encrypt_by_default));
  for (const SubnetSpec& subnet : spec.subnets) {
    if (subnet.subnet && subnet.subnet->ip.is_v6()) spec.ipv6 = true;
  }
  return spec;
}

std::vector<std::string> overlay_warnings(const NetworkSpec& spec) {
  return spec.swarm_scope ? std::vector<std::string>() : ignored_options(spec, kOptions);
}

Result<std::vector<Prefix>> routes_to_avoid(std::span<const HostRoute> routes,
                                            std::span<const Prefix> pools) {
  std::vector<Prefix> result;
  for (const auto& [route, node] : routes) {
    const bool matters =
        route_takes_addresses(route) &&
        std::any_of(pools.begin(), pools.end(),
                    [&, &route = route](const Prefix& pool) { return pool.overlaps(route); });
    if (matters) result.push_back(route.network());
  }
  // By address, the shorter first: what is inside another comes right after it.
  std::sort(result.begin(), result.end());
  size_t kept = 0;
  for (const Prefix& route : result) {
    if (kept == 0 || !result[kept - 1].contains(route)) result[kept++] = route;
  }
  result.resize(kept);
  if (result.size() <= kMaxAvoid) return result;
  return resource_exhausted(
      "the nodes have " + std::to_string(result.size()) +
      " routes inside the address pools, and subnet allocation can avoid at most " +
      std::to_string(kMaxAvoid) + ": specify --subnet");
}

}  // namespace shoal::manager::control
