// OverlayNodes knows the other nodes that one overlay reaches, and which of them have changed. A
// node is reached while the overlay has accepted one of its endpoints. Pure.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "worker/overlay/reconcile/reconcile.h"
#include "worker/types/tracked_set.h"

namespace shoal::worker {

class OverlayNodes {
 public:
  // `references` is 1 for an endpoint that was accepted, and -1 for one that no longer is.
  void count(const NodeId& node, const Ip& vtep, int references) {
    hosts_.count({node, vtep}, references);
  }
  // After one of these three, settle() returns the nodes even if their endpoints are the same.
  void touch(const NodeId& node) { touched_.insert(node); }
  void touch_owners_of(const Mac& probe);
  void touch_all();
  // Updates all(). Returns the nodes that were touched, or that came, went or moved.
  std::set<NodeId> settle(const TunnelKeys& keys);

  const std::map<NodeId, Ip>& all() const { return vteps_; }
  // Two IDs can have the same probe MAC, which then belongs to the lower one.
  bool owns_probe_mac(const NodeId& node) const;

 private:
  void find_vtep(const NodeId& node, const TunnelKeys& keys);

  TrackedSet<std::pair<NodeId, Ip>> hosts_;
  std::map<NodeId, Ip> vteps_;
  std::set<std::pair<Mac, NodeId>> probe_macs_;  // of the nodes in vteps_
  std::set<NodeId> touched_;
};

}  // namespace shoal::worker
