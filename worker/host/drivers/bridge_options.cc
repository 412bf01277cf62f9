#include "worker/host/drivers/bridge_options.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <vector>

#include "base/codec/nearest.h"
#include "base/types/error_reason.h"
#include "model/host_bridge.h"
#include "model/lan_options.h"
#include "worker/host/drivers/network_options.h"
#include "worker/host/drivers/option_values.h"

namespace shoal::worker {
namespace {

struct Known {
  std::string_view key;
  Status (*parse)(std::string_view key, std::string_view value, BridgeOptions& out);
};

constexpr std::array<Known, 10> kKnown = {{
    {manager::kHostBridgeOption,
     [](std::string_view key, std::string_view value, BridgeOptions& /*out*/) -> Status {
       return value == "true" ? ok_status() : Status(bad_option(key, value, "expected true"));
     }},
    {"com.docker.network.bridge.default_bridge",
     [](std::string_view key, std::string_view value, BridgeOptions& /*out*/) -> Status {
       if (const Result<bool> is = parse_bool_option(key, value); is && !*is) return ok_status();
       return unimplemented("option " + std::string(key) +
                            " can only be false, because the default "
                            "bridge is the network \"bridge\": remove the option");
     }},
    {manager::kSpoofCheckOption,
     [](std::string_view key, std::string_view value, BridgeOptions& out) -> Status {
       out.spoof_check =
           SHOAL_TRY(manager::parse_boolean_option(std::string(key), std::string(value)));
       return ok_status();
     }},
    {"com.docker.network.bridge.name",
     [](std::string_view key, std::string_view value, BridgeOptions& out) -> Status {
       out.bridge_name = SHOAL_TRY(parse_ifname_option(key, value, kLongestIfname));
       return ok_status();
     }},
    {"com.docker.network.bridge.enable_ip_masquerade",
     [](std::string_view key, std::string_view value, BridgeOptions& out) -> Status {
       out.masquerade = SHOAL_TRY(parse_bool_option(key, value));
       return ok_status();
     }},
    {"com.docker.network.bridge.enable_icc",
     [](std::string_view key, std::string_view value, BridgeOptions& out) -> Status {
       out.icc = SHOAL_TRY(parse_bool_option(key, value));
       return ok_status();
     }},
    {"com.docker.network.bridge.inhibit_ipv4",
     [](std::string_view key, std::string_view value, BridgeOptions& out) -> Status {
       out.inhibit_ipv4 = SHOAL_TRY(parse_bool_option(key, value));
       return ok_status();
     }},
    {kHostBindingOption,
     [](std::string_view key, std::string_view value, BridgeOptions& out) -> Status {
       const Result<Ip> ip = Ip::parse(value);
       if (!ip || ip->is_multicast()) {
         return bad_option(key, value, "expected an address of this host");
       }
       out.host_binding = *ip;
       return ok_status();
     }},
    {"com.docker.network.driver.mtu",
     [](std::string_view key, std::string_view value, BridgeOptions& out) -> Status {
       const uint32_t mtu = SHOAL_TRY(parse_mtu_option(key, value));
       if (mtu != 0) out.mtu = mtu;
       return ok_status();
     }},
    {"com.docker.network.container_iface_prefix",
     [](std::string_view key, std::string_view value, BridgeOptions& out) -> Status {
       out.ifname_prefix = SHOAL_TRY(parse_ifname_option(key, value, kLongestIfnamePrefix));
       return ok_status();
     }},
}};

Error unknown_key(std::string_view key) {
  const std::vector<std::string_view> names = bridge_option_names();
  const std::string meant(likely_meant(key, names));
  return invalid_argument("unknown option " + told_option(key) + " for a bridge network" +
                          (meant.empty() ? "" : ": did you mean \"" + meant + "\"?"))
      .because(ErrorReason::kUnknownBridgeOption);
}

}  // namespace

std::vector<std::string_view> bridge_option_names() {
  std::vector<std::string_view> names(kGatewayOptions.begin(), kGatewayOptions.end());
  for (const Known& known : kKnown) names.push_back(known.key);
  return names;
}

Result<BridgeOptions> parse_bridge_options(const std::map<std::string, std::string>& options,
                                           UnknownKeys unknown) {
  BridgeOptions out;
  for (const auto& [key, value] : options) {
    const auto known = std::find_if(kKnown.begin(), kKnown.end(),
                                    [&key = key](const Known& each) { return each.key == key; });
    if (known != kKnown.end()) {
      SHOAL_TRY(known->parse(key, value, out));
    } else if (std::find(kGatewayOptions.begin(), kGatewayOptions.end(), key) !=
               kGatewayOptions.end()) {
      SHOAL_TRY(parse_gateway_option(key, value, out.gateway));
    } else if (unknown == UnknownKeys::kIgnored || key == kEnableIpv4Option ||
               key == kEnableIpv6Option) {
      continue;
    } else if (key == manager::kMulticastOption || key == manager::kMulticastRateOption) {
      return invalid_argument("option " + key +
                              " applies only to overlay networks, because a bridge network has no "
                              "other hosts: remove it");
    } else {
      return unknown_key(key);
    }
  }
  return out;
}

}  // namespace shoal::worker
