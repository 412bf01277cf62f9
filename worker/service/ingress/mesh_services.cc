#include "worker/service/ingress/mesh_services.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace shoal::worker {
namespace {

std::span<const Ip> addresses_on(const ServiceView::Backend& backend, const NetworkId& network) {
  const auto found = backend.addresses.find(network);
  return found == backend.addresses.end() ? std::span<const Ip>() : found->second;
}

}  // namespace

void MeshServices::follow(const Catalogue& catalogue, const ServiceDelta& delta) {
  for (const ServiceId& id : delta.services) {
    const ServiceView* const view = catalogue.service(id);
    if (view != nullptr && !view->ports.empty()) {
      entries_.try_emplace(id);
      outdated_[id].whole = true;
    } else if (entries_.erase(id) != 0) {
      outdated_.erase(id);
      published_.erase(id.view());
    }
  }
  for (const BackendChange& change : delta.backends) {
    const auto entry = entries_.find(change.service);
    if (entry == entries_.end()) continue;
    // Without a network nothing is selected, and set_network() outdates everything.
    if (network_.empty()) continue;
    outdated_[change.service].tasks.insert(change.either().task);
    if (!change.before) continue;
    for (const Ip& ip : addresses_on(*change.before, network_)) {
      entry->second.missing.erase_sorted(ip);
    }
  }
}

void MeshServices::outdate_all() {
  for (const auto& [id, entry] : entries_) outdated_[id].whole = true;
}

void MeshServices::set_network(const NetworkId& network) {
  if (std::exchange(network_, network) == network) return;
  for (auto& [id, entry] : entries_) entry = {};
  ipv4_only_.clear();
  outdate_all();
}

void MeshServices::set_missing(const std::set<NodeId>& missing) {
  if (missing == missing_) return;
  std::ranges::set_symmetric_difference(missing_, missing,
                                        std::inserter(outdated_nodes_, outdated_nodes_.end()));
  missing_ = missing;
}

void MeshServices::set_reach(const PeerReach& reach) {
  const ReachChange change(reach_, reach);
  outdated_nodes_.insert(change.nodes().begin(), change.nodes().end());
  if (change.networks().contains(network_)) outdate_all();
  reach_ = reach;
}

void MeshServices::set_ipv4_only(const NodeId& node, bool ipv4_only) {
  const bool changed = ipv4_only ? ipv4_only_.insert(node).second : ipv4_only_.erase(node) != 0;
  if (changed) outdated_nodes_.insert(node);
}

void MeshServices::rank(const ServiceView& view, const ServiceView::Backend& backend,
                        Entry& entry) const {
  if (!ipv4_only_.contains(backend.node)) {
    return entry.selection.put(view, backend, network_, missing_, reach_);
  }
  ServiceView::Backend reduced = backend;
  for (auto& [network, addresses] : reduced.addresses) {
    std::erase_if(addresses, [](const Ip& ip) { return ip.is_v6(); });
  }
  entry.selection.put(view, reduced, network_, missing_, reach_);
}

const PublishedServices& MeshServices::update(const Catalogue& catalogue) {
  for (const NodeId& node : std::exchange(outdated_nodes_, {})) {
    for (const auto& [service, task] : catalogue.backends_on(node)) {
      if (entries_.contains(service)) outdated_[service].tasks.insert(task);
    }
  }
  for (const auto& [id, outdated] : std::exchange(outdated_, {})) {
    const ServiceView& view = *catalogue.services().at(id);
    Entry& entry = entries_.at(id);
    for (const TaskId& task : outdated.tasks) {
      const ServiceView::Backend* const backend = catalogue.backend(id, task);
      if (backend == nullptr) {
        entry.selection.erase(task);
      } else if (!outdated.whole) {
        rank(view, *backend, entry);
      }
    }
    if (outdated.whole) {
      for (const ServiceView::Backend& backend : view.backends) rank(view, backend, entry);
    }
    publish(catalogue, view, entry);
  }
  return published_;
}

SharedList<Ip> MeshServices::local_backends(const Catalogue& catalogue,
                                            const ServiceId& service) const {
  SharedList<Ip> out;
  const Catalogue::BackendKeys& own = catalogue.backends_on(self_);
  for (auto key = own.lower_bound({service, TaskId()}); key != own.end() && key->first == service;
       ++key) {
    for (const Ip& ip : addresses_on(*catalogue.backend(service, key->second), network_)) {
      if (ip.is_v4() || !ipv4_only_.contains(self_)) out.insert_sorted(ip);
    }
  }
  return out;
}

void MeshServices::publish(const Catalogue& catalogue, const ServiceView& view, Entry& entry) {
  const BackendSelection::Change change = entry.selection.take();
  for (const BackendSelection::Selected& backend : change.removed) {
    for (const Ip& ip : backend.addresses) {
      for (uint32_t i = 0; i < backend.weight; ++i) entry.backends.erase_sorted(ip);
    }
  }
  for (const Ip& ip : change.missing) {
    if (!entry.missing.contains_sorted(ip)) entry.missing.insert_sorted(ip);
  }
  for (const BackendSelection::Selected& backend : change.added) {
    for (const Ip& ip : backend.addresses) {
      entry.missing.erase_sorted(ip);
      for (uint32_t i = 0; i < backend.weight; ++i) entry.backends.insert_sorted(ip);
    }
  }
  PublishedService service{.id = view.id.str(),
                           .name = view.name,
                           .backends = entry.backends,
                           .missing = entry.missing,
                           .client_affinity = view.client_affinity,
                           .allowed = view.policy.published,
                           .audit = view.policy.audit};
  bool prefers_local = false;
  for (const manager::ServicePort& port : view.ports) {
    service.ports.push_back({static_cast<uint8_t>(port.protocol), port.published, port.target,
                             port.prefer_local, port.address});
    prefers_local = prefers_local || port.prefer_local;
  }
  if (prefers_local) service.local = local_backends(catalogue, view.id);
  published_.put(std::move(service));
}

}  // namespace shoal::worker
