// Sets up the link between an overlay's client and its gateway (ADR 0040). Each function may be
// repeated, and then changes only what is missing.
//
// Thread rule: the calls block, so they must not run on the strand.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/types/overlay_client.h"
#include "vxlan/filter/nft_table.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::worker {

// The gateway's interface on its overlay.
inline constexpr char kGatewayUplink[] = "eth0";

// Replaces the table unless the namespace has exactly this one.
Status ensure_nft_table(const vxlan::NamespaceFd& space, vxlan::nft::Table table);

// Makes the gateway translate what arrives on kClientLink, which must exist.
Status route_gateway(const vxlan::NamespaceFd& gateway, std::span<const Prefix> subnets,
                     uint16_t dns_port);

// Returns this host's routes and addresses that overlap `subnets`, except those of `own_link`.
Result<std::vector<UsedPrefix>> read_used_prefixes(std::span<const Prefix> subnets,
                                                   const std::string& own_link);

// Connects this host to the gateway with a veth pair, and routes `subnets` through its end `link`.
// It fails with kConflict if another program's interface or routing rule is in the way.
Status connect_host(const vxlan::NamespaceFd& gateway, const std::string& link,
                    std::span<const Prefix> subnets);
// An interface of that name stays unless connect_host() has created it.
Status disconnect_host(const std::string& link);

}  // namespace shoal::worker
