#include "worker/assembly/holdings.h"

#include <map>
#include <set>

#include "model/wire/common_wire.h"

namespace shoal::worker {
namespace {

// Each of the three parts may take this much of the message, so that the leader accepts it.
constexpr size_t kMaxListBytes = 1U << 20;

std::map<NetworkId, std::set<Ip>> heard_addresses(const Worker& worker) {
  std::map<NetworkId, std::set<Ip>> out;
  const auto add = [&out](const manager::Endpoint& endpoint) {
    for (const Prefix& address : endpoint.addresses) out[endpoint.network_id].insert(address.ip);
  };
  const Catalogue& catalogue = worker.catalogue();
  for (const auto& [id, own] : worker.sandboxes().table().all(Scope::kOverlay)) {
    add(own.record.endpoint);
  }
  for (const auto& [id, assigned] : catalogue.endpoints()) add(assigned);
  for (const auto& [id, network] : catalogue.networks()) {
    for (const EndpointRecord* peer : worker.peers().endpoints().view(id)) {
      out[id].insert(peer->ips.begin(), peer->ips.end());
    }
  }
  for (const auto& [id, service] : catalogue.services()) {
    for (const ServiceView::Network& network : service->networks) {
      out[network.id].insert(network.vips.begin(), network.vips.end());
    }
    for (const ServiceView::Backend& backend : service->backends) {
      for (const auto& [network, ips] : backend.addresses) {
        out[network].insert(ips.begin(), ips.end());
      }
    }
  }
  return out;
}

}  // namespace

dispatch::Holdings holdings_of(const Worker& worker) {
  dispatch::Holdings out;
  size_t used = 0;
  const auto fits = [&used](size_t bytes) { return (used += bytes + 4) <= kMaxListBytes; };
  for (const auto& [id, own] : worker.sandboxes().table().all(Scope::kOverlay)) {
    if (!own.attached() || own.leaving || !own.record.endpoint.task_id.empty()) continue;
    // Another endpoint has taken the address of a suspended one.
    if (own.suspended) continue;
    common::Endpoint endpoint = manager::wire::to_wire(own.record.endpoint);
    if (fits(endpoint.ByteSizeLong())) *out.add_endpoints() = std::move(endpoint);
  }
  used = 0;
  for (const auto& [id, ips] : heard_addresses(worker)) {
    if (!fits(id.str().size())) break;
    dispatch::Holdings::Network& network = *out.add_networks();
    network.set_id(id.str());
    for (const Ip& ip : ips) {
      if (const std::string text = ip.str(); fits(text.size())) network.add_addresses(text);
    }
  }
  used = 0;
  for (const auto& [id, network] : worker.catalogue().networks()) {
    if (!manager::is_encrypted(network->spec) || !fits(id.str().size() + 8)) continue;
    (*out.mutable_encrypted_networks())[id.str()] =
        manager::is_by_esp(network->spec) ? manager::kEspBackEnd : "";
  }
  for (const auto& [id, node] : worker.catalogue().nodes()) {
    const std::string& hostname = node.description.hostname;
    if (fits(id.str().size() + hostname.size())) (*out.mutable_hostnames())[id.str()] = hostname;
  }
  for (const auto& [id, view] : worker.catalogue().services()) {
    if (!fits(view->name.size())) break;
    dispatch::Holdings::Service& service = *out.add_services();
    service.set_name(view->name);
    for (const ServiceView::Backend& backend : view->backends) {
      if (fits(backend.node.str().size())) service.add_backend_nodes(backend.node.str());
    }
  }
  return out;
}

}  // namespace shoal::worker
