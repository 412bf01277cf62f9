// The addresses at which nodes reach each other. No automatic subnet may cover them.
#pragma once

#include <set>

#include "model/objects.h"

namespace shoal::manager {

inline Prefix host_route_to(const Ip& address) {
  return {address, static_cast<uint8_t>(address.bits())};
}

// An alternate address that is a name is left out.
inline std::set<Ip> underlay_addresses(const NodeAddresses& node) {
  std::set<Ip> out;
  for (const auto& address : {node.control, node.gossip}) {
    if (address) out.insert(address->ip);
  }
  for (const auto& address : {node.data_path, node.nat_address}) {
    if (address) out.insert(*address);
  }
  for (const std::string& alternate : node.alternates) {
    if (const Result<HostPort> address = HostPort::parse(alternate)) out.insert(address->ip);
  }
  return out;
}

}  // namespace shoal::manager
