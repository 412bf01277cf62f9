// The tables on both sides of the link between an overlay's client and its gateway (ADR 0040).
//
// "inet shoal-gateway" is in the gateway's namespace. It admits only the client's own packets,
// masquerades them, and lets only their replies return.
//
// "inet shoal-exposed" is on a node with exposed networks. It keeps forwarded packets off the
// links. It also drops packets that would make the node's servers answer into an overlay.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr TableId kGatewayTable{TableFamily::kInet, "shoal-gateway"};
inline constexpr TableId kExposedTable{TableFamily::kInet, "shoal-exposed"};

// The namespace's resolver listens on `dns_port` of 127.0.0.11, unless that is 0.
nft::Table render_gateway_table(uint16_t dns_port);
// `links` maps the name of each link to the subnets behind it.
nft::Table render_exposed_table(const std::map<std::string, std::vector<Prefix>>& links);

}  // namespace shoal::vxlan
