#include "worker/overlay/reconcile/overlay_models.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "base/types/list_changes.h"
#include "model/nat.h"
#include "worker/overlay/reconcile/sites.h"

namespace shoal::worker {
namespace {

constexpr std::string_view kOverlayDriver = "overlay";

// Both ends of a path must choose the same network, so the order uses only the networks' specs. The
// largest MTU comes first, because it reveals the most black holes.
auto probe_order(const OverlayModel* model) {
  constexpr int64_t kEthernetMtu = 1500;
  const OverlayNetwork& network = model->settings().network;
  const int64_t mtu = network.underlay_mtu != 0 ? network.underlay_mtu : kEthernetMtu;
  return std::tuple(-mtu, network.ingress, network.id);
}

}  // namespace

OverlayModel& OverlayModels::model_of(const NetworkId& network) {
  return models_.try_emplace(network, network).first->second;
}

std::set<EndpointId> OverlayModels::set_state(WorkerState state) {
  std::set<EndpointId> changed = change_locals(state);
  change_remotes(state);
  if (state.tunnel_hosts != state_.tunnel_hosts) change_keys(state);
  if (state.self != state_.self || state.behind_nat != state_.behind_nat ||
      state.site != state_.site) {
    wanted_outdated_ = true;
  }
  if (!members_.take_changes().empty()) ++members_version_;
  state_ = std::move(state);
  return changed;
}

std::set<EndpointId> OverlayModels::change_locals(const WorkerState& next) {
  const auto [removed, added] = list_changes(state_.local, next.local, &LocalEndpoint::id);
  std::set<EndpointId> changed;
  std::map<EndpointId, NamespaceRef> excluded;
  for (const LocalEndpoint* const endpoint : removed) {
    changed.insert(endpoint->id);
    if (excluded_.erase(endpoint->id) > 0) excluded.emplace(endpoint->id, endpoint->space);
    const auto model = models_.find(endpoint->network);
    if (model != models_.end()) model->second.remove(endpoint->id);
    locals_.erase(endpoint->id);
    attaching_.erase(endpoint->id);
  }
  for (const LocalEndpoint* const endpoint : added) {
    changed.insert(endpoint->id);
    locals_.insert_or_assign(endpoint->id, *endpoint);
    if (!endpoint->established) attaching_.insert(endpoint->id);
    const auto gone = excluded.find(endpoint->id);
    if (gone != excluded.end() && gone->second == endpoint->space) {
      excluded_.insert(endpoint->id);
    } else {
      model_of(endpoint->network).add(*endpoint);
    }
  }
  return changed;
}

void OverlayModels::change_remotes(const WorkerState& next) {
  const auto [removed, added] = list_changes(state_.remote, next.remote);
  for (const RemoteEndpoint* const remote : added) model_of(remote->network).add(*remote);
  for (const RemoteEndpoint* const remote : removed) model_of(remote->network).remove(*remote);
  for (auto& [id, model] : models_) {
    const TrackedSet<Ip>::Changes changes = model.take_vtep_changes();
    if (const auto widths = widths_.find(id); widths != widths_.end()) {
      auto& [tunnel, paths] = widths->second;
      for (const Ip& vtep : changes.added) paths.insert(width_of(vtep, tunnel));
      for (const Ip& vtep : changes.removed) paths.erase(width_of(vtep, tunnel));
    }
    for (const Ip& vtep : changes.added) vtep_networks_.count(vtep, 1);
    for (const Ip& vtep : changes.removed) vtep_networks_.count(vtep, -1);
  }
  const TrackedSet<Ip>::Changes changes = vtep_networks_.take_changes();
  for (const Ip& vtep : changes.added) {
    vteps_.insert(vtep);
    if (!manager::is_virtual(vtep)) members_.count(vtep, 1);
  }
  for (const Ip& vtep : changes.removed) {
    vteps_.erase(vtep);
    if (!manager::is_virtual(vtep)) members_.count(vtep, -1);
  }
}

void OverlayModels::change_keys(const WorkerState& next) {
  for (const TunnelHost& host : next.tunnel_hosts) members_.count(host.vtep, 1);
  for (const TunnelHost& host : state_.tunnel_hosts) members_.count(host.vtep, -1);
  TunnelKeys keys;
  std::map<NodeId, Site> behind_nat;
  routers_.clear();
  for (const TunnelHost& host : next.tunnel_hosts) {
    keys[{host.node, host.vtep}] = host.key;
    // Frames for these endpoints start the handshake. They leave only on a path that has answered.
    if (host.claimed_vtep) keys[{host.node, *host.claimed_vtep}] = host.key;
    // Gossip may name either address while a node moves between NAT and no NAT.
    if (!host.site.virtual_address) continue;
    keys[{host.node, *host.site.virtual_address}] = host.key;
    if (!host.site.nat_address) continue;
    behind_nat.emplace(host.node, host.site);
    routers_.emplace(*host.site.virtual_address, *host.site.nat_address);
  }
  if (behind_nat != behind_nat_) {
    behind_nat_ = std::move(behind_nat);
    widths_.clear();
    wanted_outdated_ = true;
  }
  std::vector<std::pair<TunnelKeys::key_type, TunnelKey>> changed;
  std::ranges::set_symmetric_difference(keys, keys_, std::back_inserter(changed));
  keys_ = std::move(keys);
  for (const auto& [host, key] : changed) {
    for (auto& [id, model] : models_) model.rekey(host.first, host.second);
  }
}

void OverlayModels::exclude(const EndpointId& id) {
  const LocalEndpoint* const endpoint = local(id);
  if (endpoint != nullptr && excluded_.insert(id).second) model_of(endpoint->network).remove(id);
}

Ip OverlayModels::real_address(const Ip& vtep) const {
  const auto router = routers_.find(vtep);
  return router == routers_.end() ? vtep : router->second;
}

std::set<Ip> OverlayModels::vteps() const {
  std::set<Ip> out;
  for (const Ip& vtep : vteps_) {
    if (const Ip real = real_address(vtep); !manager::is_virtual(real)) out.insert(out.end(), real);
  }
  return out;
}

OverlayModels::PathWidth OverlayModels::width_of(const Ip& vtep, bool tunnel) const {
  const auto path = path_mtus_.find(real_address(vtep));
  const uint32_t mtu = path == path_mtus_.end() ? NarrowestPath().mtu : path->second;
  const auto probed = tunnel ? tunnel_mtus_.find(vtep) : tunnel_mtus_.end();
  return {probed == tunnel_mtus_.end() ? mtu : std::min(mtu, probed->second), vtep};
}

NarrowestPath OverlayModels::narrowest_path(const OverlayNetwork& network) {
  const bool tunnel = accepts(network, PathTransport::kTunnel);
  const auto [entry, added] = widths_.try_emplace(network.id);
  std::set<PathWidth>& widths = entry->second.paths;
  if (added || entry->second.tunnel != tunnel) {
    entry->second = {tunnel, {}};
    for (const auto& [vtep, count] : model_of(network.id).vteps().all()) {
      widths.insert(width_of(vtep, tunnel));
    }
  }
  if (widths.empty()) return {};
  return {widths.begin()->first, real_address(widths.begin()->second)};
}

void OverlayModels::drop_standby(const OverlayNetwork& network, const Error& why) {
  dropped_standbys_[network.id] = {network.update_version, why.message};
}

OverlaySettings OverlayModels::settings_of(const OverlayNetwork& network, uint32_t link_mtu) {
  const auto dropped = dropped_standbys_.find(network.id);
  if (dropped == dropped_standbys_.end() || dropped->second.first != network.update_version) {
    dropped_standbys_.erase(network.id);
    return overlay_settings(state_, network, link_mtu, narrowest_path(network), path_problems_);
  }
  OverlayNetwork alone = network;
  alone.standby.reset();
  OverlaySettings out =
      overlay_settings(state_, alone, link_mtu, narrowest_path(alone), path_problems_);
  // After the switch, nothing depends on the old transport for long.
  if (network.checking) out.obstacle = dropped->second.second;
  return out;
}

void OverlayModels::update(uint32_t link_mtu, const std::map<Ip, uint32_t>& path_mtus,
                           const std::map<Ip, uint32_t>& tunnel_mtus) {
  if (path_mtus != path_mtus_ || tunnel_mtus != tunnel_mtus_) {
    tunnel_mtus_ = tunnel_mtus;
    path_mtus_ = path_mtus;
    widths_.clear();
  }
  update(link_mtu);
}

void OverlayModels::update(uint32_t link_mtu) {
  path_problems_.clear();
  std::map<NetworkId, OverlayModel::Extras> extras;  // of the known networks
  for (const OverlayNetwork& network : state_.networks) {
    if (network.driver != kOverlayDriver) continue;
    model_of(network.id).configure(settings_of(network, link_mtu));
    OverlayModel::Extras& own = extras[network.id];
    if (!network.lan.spoof_check) continue;
    own.vips = network.vips;
    if (!state_.self.empty()) own.guarded.push_back({.mac = probe_mac(state_.self)});
  }
  for (const auto& [id, policy] : state_.policies.by_endpoint) {
    const LocalEndpoint* const endpoint = local(id);
    const auto own = policy && endpoint != nullptr ? extras.find(endpoint->network) : extras.end();
    if (own != extras.end()) own->second.policies.emplace(id, policy);
  }
  for (const RemoteGroups& report : state_.groups) {
    const auto own = extras.find(report.network);
    const bool listens = report.groups.all || !report.groups.macs.empty();
    if (own != extras.end() && listens) own->second.groups.push_back(&report);
  }
  for (const FloatingAddress& holder : state_.floating) {
    const auto own = extras.find(holder.network);
    if (own != extras.end()) own->second.floating.push_back(holder);
  }
  std::set<NodeId> changed;
  for (auto& [id, model] : models_) {
    if (!extras.contains(id)) model.configure(std::nullopt);
    changed.merge(model.settle(keys_));
  }
  std::erase_if(models_, [&](const auto& item) {
    if (!item.second.empty() || extras.contains(item.first)) return false;
    widths_.erase(item.first);
    dropped_standbys_.erase(item.first);
    return true;
  });
  follow_nodes(std::move(changed));
  for (auto& [id, model] : models_) model.finish(std::move(extras[id]), keys_);
}

void OverlayModels::follow_nodes(std::set<NodeId> changed) {
  if (order_carriers()) wanted_outdated_ = true;
  if (find_encrypted()) wanted_outdated_ = true;
  if (std::exchange(wanted_outdated_, false)) {
    for (const auto& [id, model] : models_) {
      for (const auto& [node, vtep] : model.nodes()) changed.insert(node);
    }
  }
  for (const NodeId& node : changed) {
    choose_probes(node);
    find_esp_key(node);
  }
  const auto [removed, added] = esp_hosts_.take_changes();
  for (const TunnelKey& key : removed) wanted_.esp.hosts.erase_sorted(key);
  for (const TunnelKey& key : added) wanted_.esp.hosts.insert_sorted(key);
}

bool OverlayModels::order_carriers() {
  std::vector<const OverlayModel*> ordered;
  for (const auto& [id, model] : models_) {
    if (model.used() && !state_.self.empty() && !model.has_mac(probe_mac(state_.self))) {
      ordered.push_back(&model);
    }
  }
  std::ranges::sort(ordered, {}, probe_order);
  const auto before = std::exchange(carriers_, {});
  const auto add = [this](const OverlayModel& model, PathTransport transport) {
    // ESP behind NAT has its own warning.
    if (state_.behind_nat && transport == PathTransport::kEsp) return;
    carriers_.emplace_back(model.devices().network, transport);
  };
  for (const OverlayModel* const model : ordered) {
    add(*model, transport_of(model->settings().network));
  }
  // An update's check comes last, so it takes no probes from a peer that has not heard of it.
  for (const OverlayModel* const model : ordered) {
    const OverlayNetwork& network = model->settings().network;
    if (network.checking && network.standby) add(*model, *network.standby);
  }
  return carriers_ != before;
}

// Chooses one network for each transport.
void OverlayModels::choose_probes(const NodeId& node) {
  const auto hidden = behind_nat_.find(node);
  const Site site = hidden == behind_nat_.end() ? Site() : hidden->second;
  for (auto& [id, model] : models_) model.set_probed(node, false);
  std::set<PathTransport> unchecked = {PathTransport::kVxlan, PathTransport::kTunnel,
                                       PathTransport::kEsp};
  for (const auto& [id, transport] : carriers_) {
    OverlayModel& model = models_.at(id);
    const OverlayNetwork& network = model.settings().network;
    // A network that cannot cross the NAT has its own warning.
    if (transport != PathTransport::kTunnel && nat_separates(state_.site, site)) continue;
    if (!unchecked.contains(transport) || !model.can_probe(node)) continue;
    const Ip& vtep = model.nodes().at(node);
    const auto key = keys_.find({node, vtep});
    const bool clear = transport == PathTransport::kVxlan;
    // The standby transport may not reach a node that the sending one does.
    if (!clear && key == keys_.end()) continue;
    if (network.standby && transport != PathTransport::kTunnel && manager::is_virtual(vtep))
      continue;
    unchecked.erase(transport);
    model.set_probed(node, true);
    ProbeTarget target{.peer = node,
                       .transport = transport,
                       .network = id,
                       .network_name = network.name,
                       .ingress = network.ingress,
                       .fixed_mtu = network.underlay_mtu != 0,
                       .address = vtep,
                       .port = state_.data_path_port,
                       .key = clear ? TunnelKey{} : key->second,
                       .mtu = model.settings().mtu};
    target.behind_nat =
        transport == PathTransport::kTunnel && (state_.site.nat_address || site.nat_address);
    wanted_.probes.put(std::move(target), &ProbeTarget::path);
  }
  for (const PathTransport transport : unchecked) {
    wanted_.probes.erase_key(PathKey(node, transport), &ProbeTarget::path);
  }
}

bool OverlayModels::find_encrypted() {
  wanted_.tunnels.clear();
  const std::set<NetworkId> before = std::exchange(wanted_.esp.networks, {});
  for (const auto& [id, model] : models_) {
    if (!model.used()) continue;
    const OverlayNetwork& network = model.settings().network;
    if (accepts(network, PathTransport::kTunnel)) wanted_.tunnels.insert(id);
    if (accepts(network, PathTransport::kEsp)) wanted_.esp.networks.insert(id);
  }
  return wanted_.esp.networks != before;
}

void OverlayModels::find_esp_key(const NodeId& node) {
  if (const auto before = esp_keys_.extract(node)) esp_hosts_.count(before.mapped(), -1);
  for (const NetworkId& network : wanted_.esp.networks) {
    const std::map<NodeId, Ip>& nodes = models_.at(network).nodes();
    if (const auto host = nodes.find(node); host != nodes.end() && keys_.contains(*host)) {
      return esp_hosts_.count(esp_keys_[node] = keys_.at(*host), 1);
    }
  }
}

const LocalEndpoint* OverlayModels::local(const EndpointId& id) const {
  const auto found = locals_.find(id);
  return found == locals_.end() ? nullptr : &found->second;
}

const OverlayModel* OverlayModels::find_used(const NetworkId& network) const {
  const auto found = models_.find(network);
  return found != models_.end() && found->second.used() ? &found->second : nullptr;
}

void OverlayModels::report(std::map<EndpointId, Error>& endpoint_errors,
                           std::vector<Error>& problems) const {
  problems.insert(problems.end(), path_problems_.begin(), path_problems_.end());
  for (const auto& [id, model] : models_) model.report(endpoint_errors, problems);
}

}  // namespace shoal::worker
