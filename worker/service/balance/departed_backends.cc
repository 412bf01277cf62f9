#include "worker/service/balance/departed_backends.h"

namespace shoal::worker {

void DepartedBackends::collect(const ServicePtr& service, Addresses& out) {
  if (!service) return;
  for (const ServiceView::Backend& task : service->backends) {
    for (const auto& [network, ips] : task.addresses) {
      for (const Ip& ip : ips) out.insert_or_assign({network, ip}, task.node);
    }
  }
}

void DepartedBackends::follow(const std::map<ServiceId, ServicePtr>& services) {
  Addresses serving;
  auto known = services_.begin();
  const auto remove = [&] {
    collect(known->second, departed_);
    known = services_.erase(known);
  };
  for (const auto& [id, service] : services) {
    while (known != services_.end() && known->first < id) remove();
    if (known == services_.end() || id < known->first) {
      known = services_.emplace_hint(known, id, nullptr);
    }
    if (known->second != service) {
      collect(std::exchange(known->second, service), departed_);
      collect(service, serving);
    }
    ++known;
  }
  while (known != services_.end()) remove();
  for (const auto& [address, node] : serving) departed_.erase(address);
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
