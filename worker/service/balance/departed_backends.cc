#include "worker/service/balance/departed_backends.h"

#include <span>

namespace shoal::worker {
namespace {

// Adds the addresses of the backends that `other` does not have. Both services may be null.
// Backends are sorted by task, and an update of a large service changes few of them.
void collect_backends_not_in(const ServicePtr& other, const ServicePtr& service, auto& out) {
  if (!service) return;
  std::span<const ServiceView::Backend> rest;
  if (other) rest = other->backends;
  for (const ServiceView::Backend& task : service->backends) {
    while (!rest.empty() && rest.front().task < task.task) rest = rest.subspan(1);
    if (!rest.empty() && rest.front() == task) continue;
    for (const auto& [network, ips] : task.addresses) {
      for (const Ip& ip : ips) out.insert_or_assign({network, ip}, task.node);
    }
  }
}

}  // namespace

void DepartedBackends::collect(const ServicePtr& service, Addresses& out) {
  collect_backends_not_in(nullptr, service, out);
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
      collect_backends_not_in(service, known->second, departed_);
      collect_backends_not_in(known->second, service, serving);
      known->second = service;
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
