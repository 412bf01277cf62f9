// The part of "table inet shoal" for bridges whose gateway mode is not plain NAT: what reaches
// endpoints at their own addresses, and under which address they leave the host.
//
//     accepted        from anywhere, other bridges too: everything that carries this mark
//     routed          from anywhere, other bridges too: published ports (@open) and ICMP
//     unprotected     from outside: everything
//     trusted         from these interfaces: published ports
//     source          the address to leave under, by subnet
//
// Nothing is written for what no bridge asks for. Pure.
#pragma once

#include <vector>

#include "vxlan/filter/host_table.h"

namespace shoal::vxlan {

// Sorts the ranges and joins those that overlap, which the kernel would refuse. A port may be
// published twice.
std::vector<OpenPorts> merged_ports(std::vector<OpenPorts> all);

void add_direct_sets(const HostTable& table, std::vector<nft::Set>& out);
// In chain forward, before what keeps bridges apart.
void add_direct_rules(const HostTable& table, std::vector<nft::Rule>& out);
// In chain outgoing, before what masquerades.
void add_source_rules(const HostTable& table, std::vector<nft::Rule>& out);

}  // namespace shoal::vxlan
