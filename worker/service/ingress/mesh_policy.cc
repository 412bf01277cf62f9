#include "worker/service/ingress/mesh_policy.h"

#include <utility>

#include "model/bound_port.h"

namespace shoal::worker {

void MeshPolicy::want(const PublishedServices& services, bool confirmed) {
  const auto [before, after] = PublishedServices::between(services_, services);
  services_ = services;
  std::map<std::string, Limit> old;
  std::map<std::string, Limit> now;
  for (const auto& service : before) old.insert(limits_.extract(service->id));
  for (const auto& service : after) {
    if (!service->allowed && !service->audit) continue;
    now[service->id] = {{.text = service->allowed, .audit = service->audit, .relayed = true},
                        service->ports};
  }
  // Most updates of a service change only its tasks.
  const bool changed = std::exchange(confirmed_, confirmed) != confirmed || old != now;
  limits_.merge(now);
  if (!changed) return;
  std::vector<vxlan::MapElement> elements;
  for (const auto& [id, limit] : limits_) {
    const uint32_t list = lists_.use(limit.clients);
    for (const IngressPort& port : limit.ports) {
      if (const std::optional<Ip> address = manager::single_address(port.address)) {
        vxlan::add_limited_address(port.protocol, {*address, port.published}, list, elements);
      } else {
        vxlan::add_limited_port(port.protocol, port.published, list, elements);
      }
    }
  }
  lists_.collect(elements);
  filter_.want(std::move(elements),
               confirmed ? EdgeFilter::Trust::kAll : EdgeFilter::Trust::kNothing);
}

PublishedServices MeshPolicy::with_limited_ports_closed() const {
  PublishedServices out = services_;
  for (const auto& [id, limit] : limits_) {
    if (limit.clients.audit) continue;
    PublishedService closed = *services_.find(id);
    closed.backends.clear();
    closed.local.clear();
    out.put(std::move(closed));
  }
  return out;
}

}  // namespace shoal::worker
