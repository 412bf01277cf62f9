#include "worker/overlay/reconcile/overlay_nodes.h"

namespace shoal::worker {

void OverlayNodes::touch_owners_of(const Mac& probe) {
  for (auto owner = probe_macs_.lower_bound({probe, {}});
       owner != probe_macs_.end() && owner->first == probe; ++owner) {
    touch(owner->second);
  }
}

void OverlayNodes::touch_all() {
  for (const auto& [node, vtep] : vteps_) touch(node);
}

std::set<NodeId> OverlayNodes::settle(const TunnelKeys& keys) {
  const auto changes = hosts_.take_changes();
  for (const auto* hosts : {&changes.removed, &changes.added}) {
    for (const auto& [node, vtep] : *hosts) {
      touch(node);
      touch_owners_of(probe_mac(node));
    }
  }
  for (const NodeId& node : touched_) find_vtep(node, keys);
  return std::exchange(touched_, {});
}

void OverlayNodes::find_vtep(const NodeId& node, const TunnelKeys& keys) {
  vteps_.erase(node);
  probe_macs_.erase({probe_mac(node), node});
  const auto& hosts = hosts_.all();
  for (auto entry = hosts.lower_bound({node, Ip()});
       entry != hosts.end() && entry->first.first == node; ++entry) {
    const auto& host = entry->first;
    // After a node has moved, stale endpoints may still name its old address.
    if (!vteps_.contains(node) || keys.contains(host)) vteps_[node] = host.second;
    probe_macs_.emplace(probe_mac(node), node);
  }
}

bool OverlayNodes::owns_probe_mac(const NodeId& node) const {
  const auto owner = probe_macs_.lower_bound({probe_mac(node), {}});
  return owner != probe_macs_.end() && owner->second == node;
}

}  // namespace shoal::worker
