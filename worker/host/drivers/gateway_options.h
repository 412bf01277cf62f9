// Options of a bridge network that say how its endpoints and the world beyond the host reach each
// other, under Docker's names. Pure.
//
//     com.docker.network.bridge.gateway_mode_ipv4, _ipv6    nat, nat-unprotected, routed, isolated
//     com.docker.network.bridge.trusted_host_interfaces     eth1:wg0
//     com.docker.network.host_ipv4, host_ipv6               the address that masquerading uses
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "vxlan/model/host.h"

namespace shoal::worker {

struct GatewayOptions {
  vxlan::GatewayMode mode_v4 = vxlan::GatewayMode::kNat;
  vxlan::GatewayMode mode_v6 = vxlan::GatewayMode::kNat;
  std::vector<std::string> trusted;  // interfaces of the host
  std::optional<Ip> source_v4;
  std::optional<Ip> source_v6;

  vxlan::GatewayMode mode(Family family) const { return family == Family::kV4 ? mode_v4 : mode_v6; }
  friend bool operator==(const GatewayOptions&, const GatewayOptions&) = default;
};

inline constexpr std::array<std::string_view, 5> kGatewayOptions = {
    "com.docker.network.bridge.gateway_mode_ipv4",
    "com.docker.network.bridge.gateway_mode_ipv6",
    "com.docker.network.bridge.trusted_host_interfaces",
    "com.docker.network.host_ipv4",
    "com.docker.network.host_ipv6",
};

// `key`: one of kGatewayOptions. kInvalidArgument for a bad value.
Status parse_gateway_option(std::string_view key, std::string_view value, GatewayOptions& out);

std::string_view to_string(vxlan::GatewayMode mode);

}  // namespace shoal::worker
