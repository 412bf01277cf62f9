// BeaconKeys derives the keys of the beacons (wire/beacon.h) between this node and each other one,
// and lists the nodes that get this node's beacons.
//
// The key of each pair of nodes is derived from their tunnel keys, which every node has. A removed
// node therefore loses its keys, and the process learns no key that it could use for anything else.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/objects.h"
#include "worker/dataplane/wire/beacon.h"

namespace shoal::worker::dataplane {

class BeaconKeys {
 public:
  // The early targets are the managers, and this many nodes that can be witnesses for them.
  static constexpr size_t kEarlyWitnesses = 8;

  struct Pair {
    std::string tunnel_key;  // The keys were derived from this key of the peer.
    crypto::SecretKey send;
    crypto::SecretKey receive;
  };

  BeaconKeys(const NodeId& self, const crypto::SecretKey& tunnel_secret)
      : self_(self), tunnel_secret_(tunnel_secret) {}

  // Returns null if the node has no usable tunnel key.
  const Pair* of(const manager::Node& node);
  std::vector<BeaconTarget> targets(const std::map<NodeId, manager::Node>& nodes);
  void keep_only(const std::map<NodeId, manager::Node>& nodes);

 private:
  NodeId self_;
  crypto::SecretKey tunnel_secret_;
  std::map<NodeId, Pair> keys_;
};

}  // namespace shoal::worker::dataplane
