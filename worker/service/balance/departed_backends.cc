#include "worker/service/balance/departed_backends.h"

namespace shoal::worker {

// An address may pass from one task to another within an update, in either order.
void DepartedBackends::follow(std::span<const BackendChange> changes) {
  for (const BackendChange& change : changes) {
    if (!change.before) continue;
    for (const auto& [network, ips] : change.before->addresses) {
      for (const Ip& ip : ips) departed_.insert_or_assign({network, ip}, change.before->node);
    }
  }
  for (const BackendChange& change : changes) {
    if (!change.after) continue;
    for (const auto& [network, ips] : change.after->addresses) {
      for (const Ip& ip : ips) departed_.erase({network, ip});
    }
  }
}

LostBackends DepartedBackends::take_lost(const std::set<NodeId>& failed, const Exists& exists) {
  LostBackends lost;
  std::erase_if(departed_, [&](const auto& item) {
    const auto& [network, ip] = item.first;
    if (!failed.contains(item.second) && exists(network, ip)) return false;
    lost[network].insert(ip);
    return true;
  });
  return lost;
}

}  // namespace shoal::worker
