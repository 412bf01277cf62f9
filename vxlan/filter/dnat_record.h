// The DNAT record is a part of an nftables table in which the kernel notes the address that each
// new connection was translated to. Reading it takes microseconds. A conntrack dump takes
// milliseconds even in an idle namespace, because all namespaces share one hash table.
//
//     set dnat4,6               the addresses; only the daemon removes them (stale_flows.h)
//     counter dnat_unrecorded   the connections whose address did not fit into a set
//     chain record_out, _in     nat chains, which see only the first packet of a connection
//
// Pure.
#pragma once

#include <string_view>

#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr std::string_view kUnrecordedCounter = "dnat_unrecorded";

void add_dnat_record(nft::Table& table);
MapElement dnat_record_element(const Ip& address);

}  // namespace shoal::vxlan
