// Decides which nodes get a copy of an overlay's broadcast and multicast frames. Pure.
//
//     broadcast, 224.0.0.1, ff02::1   every node with an endpoint on the network
//     the rest of 224.0.0.0/24        every such node, once the group has a listener anywhere
//     other IP groups                 the nodes that report the group
//     any other group MAC             only the nodes that report GroupSet::all
//
// RFC 4541 (section 2.1.2) floods 224.0.0.0/24 unconditionally, but that would cost 256 FDB entries
// for each peer on every network.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "vxlan/model/model.h"
#include "worker/types/state.h"

namespace shoal::worker {

struct Replication {
  std::map<Mac, std::set<NodeId>> groups;  // includes the broadcast MAC
  std::set<NodeId> unlisted;               // These nodes get the groups that `groups` lacks.

  friend bool operator==(const Replication&, const Replication&) = default;
};

inline bool replicates(const OverlayNetwork& network) {
  return network.lan.multicast && !network.ingress;
}

// Returns what a GroupSet holds for a listener of `group`, or nothing if no node needs to know.
// That is the group's MAC, except that 224.0.0.X becomes 01:00:5e:80:00:X, which no IP group has.
// Otherwise 239.0.0.X, which shares its MAC with 224.0.0.X, would be flooded too.
std::optional<Mac> reported_mac(const Ip& group);

inline bool is_flooded_report(const Mac& reported) {
  const auto& b = reported.bytes();
  return reported == Mac({0x01, 0x00, 0x5e, 0x80, 0x00, b[5]});
}

// Returns the group MACs that every node gets. `reports` belong to the network.
std::set<Mac> flooded_groups(const OverlayNetwork& network,
                             const std::vector<const RemoteGroups*>& reports);

// `nodes` are other nodes of the network, with their VTEPs.
Replication plan_replication(const OverlayNetwork& network, const std::map<NodeId, Ip>& nodes,
                             const std::vector<const RemoteGroups*>& reports);

// Adds the entries of `device`, the VXLAN device that sends, to `space`.
//
// Only a default destination can serve `unlisted`, and it would attract unknown unicast too. So in
// that case the bridge stops flooding unicast to it, and the caller must give the bridge an
// entry for each remote MAC.
void add_vxlan_replication(const Replication& replication, const std::map<NodeId, Ip>& nodes,
                           const std::string& device, vxlan::NamespaceState& space);

// The link-local address that Linux derives from a MAC by default (RFC 4291, appendix A).
Ip link_local_of(const Mac& mac);

}  // namespace shoal::worker
