#include "worker/overlay/desired_state.h"

#include <algorithm>

#include "vxlan/netlink/ipv6_support.h"
#include "worker/overlay/operations.h"
#include "worker/policy/policy_resolver.h"

namespace shoal::worker {
namespace {

SharedList<Ip> vips_on(const Catalogue& catalogue, const NetworkId& network) {
  SharedList<Ip> out;
  for (const ServiceId& id : catalogue.services_on(network)) {
    for (const ServiceView::Network& joined : catalogue.service(id)->networks) {
      if (joined.id != network) continue;
      for (const Ip& vip : joined.vips) out.push_back(vip);
    }
  }
  return out;
}

}  // namespace

DesiredState::DesiredState(WorkerContext& context, KernelSync& kernel, const Sources& sources)
    : context_(context), sources_(sources) {
  // The endpoints of this node reach the data plane through their attach, and not through this.
  const auto on_change = [this, &kernel](const AssignmentChange& change) {
    const bool networks = concerns_networks(change);
    if (networks) invalidate_networks();
    if (change.nodes) hosts_stale_ = true;
    // Only the answer to a new state reports that a failed removal has succeeded since.
    const bool removing =
        std::ranges::any_of(context_.ports.sandboxes.removals(Scope::kOverlay),
                            [](const auto& item) { return item.second.in_kernel; });
    if (networks || change.nodes || removing) kernel.mark_dirty();
  };
  context.assignments.subscribe(AssignmentStage::kKernel, "desired-state", on_change);
}

// Drops the VIPs that may have changed.
bool DesiredState::concerns_networks(const AssignmentChange& change) {
  const Assignments& update = change.update;
  const auto is_used = [this](const NetworkId& id) {
    return endpoints_on_.contains(id) || !context_.ports.sandboxes.table().on_network(id).empty();
  };
  // A relay keeps its tunnel for the other nodes' encrypted networks, and the check of the
  // firewall looks at the ports that any network needs.
  const std::pair kinds(context_.catalogue().has_encrypted_network(),
                        context_.catalogue().has_clear_overlay());
  const bool others = std::exchange(network_kinds_, kinds) != kinds;
  const bool vips = change.service_names && !endpoints_on_.empty();
  if (vips) vips_.clear();
  return others || vips || std::ranges::any_of(update.removed_networks, is_used) ||
         std::ranges::any_of(update.networks, is_used, &manager::Network::id);
}

void DesiredState::update_endpoints() {
  Sandboxes& sandboxes = context_.ports.sandboxes;
  for (const EndpointId& id : sandboxes.take_changed_overlays()) {
    const auto local = context_.locals().find(id);
    std::optional<LocalEndpoint> wanted;
    const bool plumbed = local != context_.locals().end() && local->second.plumbed;
    suspended_.erase(id);
    if (plumbed && local->second.suspended && local->second.attached() &&
        !local->second.record.is_pinned()) {
      const Attachment& record = local->second.record;
      suspended_[id] = {id, record.endpoint.network_id, record.space};
    }
    if (plumbed && !suspended_.contains(id)) {
      const Attachment& record = local->second.record;
      wanted = local_endpoint_of(record, sandboxes.resolvers().port(record.space));
      wanted->siblings = sandboxes.table().siblings_of(local->second);
      sources_.policies.add_local(record.endpoint, wanted->established);
    } else {
      sources_.policies.remove_local(id);
    }
    const auto held = kept_.local.lower_bound(id, &LocalEndpoint::id);
    const bool known = held != kept_.local.end() && held->id == id;
    if (known && wanted == *held) continue;
    if (wanted && ++endpoints_on_[wanted->network] == 1) networks_stale_ = true;
    if (known) {
      if (--endpoints_on_[held->network] == 0) {
        endpoints_on_.erase(held->network);
        vips_.erase(held->network);
        networks_stale_ = true;
      }
      kept_.local.erase(held);
    }
    if (!wanted) continue;
    kept_.local.insert(kept_.local.lower_bound(id, &LocalEndpoint::id), std::move(*wanted));
  }
}

void DesiredState::update_networks() {
  if (!std::exchange(networks_stale_, false)) return;
  std::vector<OverlayNetwork>& networks = kept_.networks;
  networks.clear();
  for (const auto& [id, endpoints] : endpoints_on_) {
    const manager::Network* const known = context_.network(id);
    if (known == nullptr) continue;
    networks.push_back(overlay_of(*known));
    const auto [vips, is_new] = vips_.try_emplace(id);
    if (is_new) vips->second = vips_on(context_.catalogue(), id);
    networks.back().vips = vips->second;
  }
}

WorkerState DesiredState::build() {
  update_endpoints();
  update_networks();
  const uint64_t version = sources_.sites.addresses_version();
  if (std::exchange(addresses_version_, version) != version) hosts_stale_ = true;
  if (std::exchange(hosts_stale_, false)) {
    SharedList<TunnelHost> hosts = sources_.sites.tunnel_hosts();
    // The data plane compares a list that it has seen without reading it.
    if (hosts != kept_.tunnel_hosts) kept_.tunnel_hosts = std::move(hosts);
  }
  WorkerState state = kept_;
  state.self = context_.self;
  sources_.sites.fill(state);
  const std::optional<ClusterInfo>& cluster = context_.cluster;
  if (cluster && cluster->data_path_port != 0) state.data_path_port = cluster->data_path_port;
  state.policies = sources_.policies.inbound();
  state.remote = sources_.peers.remotes();
  if (!sources_.membership.allowed()) state.tunnel_hosts.clear();
  for (const auto& [id, removal] : context_.ports.sandboxes.removals(Scope::kOverlay)) {
    if (!removal.in_kernel) continue;
    state.departed.push_back({id, removal.record.endpoint.network_id, removal.record.space});
  }
  for (const auto& [id, endpoint] : suspended_) state.departed.push_back(endpoint);
  const auto& nodes = context_.catalogue().nodes();
  if (const auto own = nodes.find(context_.self); own != nodes.end()) {
    state.gossip_port = own->second.addresses.gossip.value_or(HostPort()).port;
    state.control_port = own->second.addresses.control.value_or(HostPort()).port;
  }
  state.complete = sources_.tracker.knows_peers();
  state.kernel_ipv6 = vxlan::kernel_has_ipv6();
  sources_.lan.fill(state, sources_.peers);
  return state;
}

}  // namespace shoal::worker
