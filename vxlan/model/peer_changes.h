// PeerChanges lists the nodes that enter and leave one overlay of the tunnel. Pure.
#pragma once

#include <set>

#include "base/types/ip.h"

namespace shoal::vxlan {

// `Peer` is a node's public key, or the number that the tunnel has given it.
template <typename Peer>
struct PeerChanges {
  std::set<Peer> removed;
  std::set<Peer> added;
  std::set<Mac> flooded;  // Every peer of the overlay receives these groups.

  bool empty() const { return removed.empty() && added.empty(); }

  // Edits the members `peers` and `groups` of a forwarding table.
  template <typename Table>
  void apply_to(Table& table) const {
    edit(table.peers);
    for (const Mac& group : flooded) {
      edit(table.groups[group]);
      if (table.groups[group].empty()) table.groups.erase(group);
    }
  }

 private:
  void edit(std::set<Peer>& peers) const {
    for (const Peer& peer : removed) peers.erase(peer);
    peers.insert(added.begin(), added.end());
  }
};

}  // namespace shoal::vxlan
