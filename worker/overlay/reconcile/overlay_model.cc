#include "worker/overlay/reconcile/overlay_model.h"

#include <algorithm>
#include <iterator>

#include "base/types/error_reason.h"
#include "base/types/list_changes.h"
#include "worker/overlay/reconcile/guarded.h"
#include "worker/overlay/reconcile/replication.h"

namespace shoal::worker {
namespace {

Error no_key(const OverlayNetwork& network, const Ip& host) {
  return unavailable("network " + network.name + " is encrypted, and the node at " + host.str() +
                     " has no key yet: its endpoints are unreachable until its shoald connects to "
                     "a manager");
}

}  // namespace

std::vector<ClaimKey> OverlayModel::keys_of(const Claimant& claimant) {
  return claimant.local != nullptr ? claim_keys(claimant.local->spec)
                                   : claim_keys(claimant.remote->first);
}

void OverlayModel::claim(const Claimant& claimant) {
  for (const ClaimKey& key : keys_of(claimant)) {
    claims_.emplace(key, claimant);
    touched_.insert(key);
  }
}

void OverlayModel::unclaim(const Claimant& claimant) {
  for (const ClaimKey& key : keys_of(claimant)) {
    auto entry = claims_.lower_bound(key);
    while (entry->second != claimant) ++entry;
    claims_.erase(entry);
    touched_.insert(key);
  }
}

void OverlayModel::add(const LocalEndpoint& endpoint) {
  remove(endpoint.id);
  claim({.local = &locals_.emplace(endpoint.id, Local{endpoint}).first->second});
  changed_endpoints_.insert(endpoint.id);
}

void OverlayModel::remove(const EndpointId& id) {
  const auto found = locals_.find(id);
  if (found == locals_.end()) return;
  set_placement(found->second, {});
  unclaim({.local = &found->second});
  changed_endpoints_.insert(id);
  locals_.erase(found);
}

void OverlayModel::add(const RemoteEndpoint& remote) {
  auto& entry = *remotes_.try_emplace(remote).first;
  if (++entry.second.copies > 1) return;
  claim({.remote = &entry});
  vteps_.count(remote.vtep, 1);
}

void OverlayModel::remove(const RemoteEndpoint& remote) {
  const auto found = remotes_.find(remote);
  if (found == remotes_.end() || --found->second.copies > 0) return;
  set_placement(remote, found->second, {});
  unclaim({.remote = &*found});
  vteps_.count(remote.vtep, -1);
  remotes_.erase(found);
}

void OverlayModel::touch_all() {
  for (const auto& [key, claimant] : claims_) touched_.insert(touched_.end(), key);
}

void OverlayModel::configure(std::optional<OverlaySettings> settings) {
  if (settings ? known_ && settings_ == *settings : !known_) return;
  known_ = settings.has_value();
  settings_ = std::move(settings).value_or(OverlaySettings());
  touch_all();
  nodes_.touch_all();
  groups_outdated_ = true;
}

void OverlayModel::rekey(const NodeId& node, const Ip& vtep) {
  if (!vteps_.contains(vtep)) return;
  nodes_.touch(node);
  if (!needs_keys(settings_.network)) return;
  for (const auto& [remote, placed] : remotes_) {
    if (remote.vtep == vtep) touched_.insert(remote.mac);
  }
}

std::set<NodeId> OverlayModel::settle(const TunnelKeys& keys) {
  if (!touched_.empty()) place_touched(keys);
  (void)keyless_.take_changes();
  std::set<NodeId> changed = nodes_.settle(keys);
  outdated_peers_.insert(changed.begin(), changed.end());
  const auto has_changed = [&](const RemoteGroups& report) {
    return changed.contains(report.node);
  };
  if (std::ranges::any_of(groups_, has_changed)) groups_outdated_ = true;
  return changed;
}

void OverlayModel::place_touched(const TunnelKeys& keys) {
  // An endpoint's fate can depend on a chain of conflicts, so the whole chain is placed again.
  std::vector<ClaimKey> waiting(touched_.begin(), touched_.end());
  std::map<EndpointId, Local*> locals;
  std::map<std::reference_wrapper<const RemoteEndpoint>, Remote*, std::less<RemoteEndpoint>>
      remotes;
  while (!waiting.empty()) {
    const ClaimKey key = std::move(waiting.back());
    waiting.pop_back();
    if (const Mac* const mac = std::get_if<Mac>(&key)) nodes_.touch_owners_of(*mac);
    for (auto [entry, end] = claims_.equal_range(key); entry != end; ++entry) {
      const auto& [local, remote] = entry->second;
      const bool added = local != nullptr ? locals.emplace(local->spec.id, local).second
                                          : remotes.emplace(remote->first, &remote->second).second;
      if (!added) continue;
      for (const ClaimKey& other : keys_of(entry->second)) {
        if (touched_.insert(other).second) waiting.push_back(other);
      }
    }
  }
  touched_.clear();
  floating_outdated_ = true;
  std::set<ClaimKey> taken;
  for (const auto& [id, local] : locals) {
    if (known_) {
      set_placement(*local, place(local->spec, settings_, taken));
      continue;
    }
    const std::string why = " is not an overlay network known to this node";
    set_placement(*local, {.errors = {not_found("network " + devices_.network.str() + why)
                                          .because(ErrorReason::kNetworkNotOnHost)}});
  }
  for (const auto& [spec, remote] : remotes) {
    set_placement(spec, *remote,
                  known_ ? place(spec.get(), settings_, keys, taken) : OverlayPlacement());
  }
}

void OverlayModel::set_placement(Local& local, OverlayPlacement placement) {
  const EndpointId& id = local.spec.id;
  count(placement.entries, 1);
  count(local.placement.entries, -1);
  if (placement.accepted) ++accepted_locals_;
  if (local.placement.accepted) --accepted_locals_;
  refused_locals_.erase(id);
  if (!placement.errors.empty()) refused_locals_.insert(id);
  std::optional<vxlan::DesiredEndpoint> desired;
  if (placement.accepted && !local.spec.gate) desired = desired_endpoint(local.spec, settings_);
  if (desired != local.desired) changed_endpoints_.insert(id);
  local.desired = std::move(desired);
  local.placement = std::move(placement);
}

void OverlayModel::set_placement(const RemoteEndpoint& spec, Remote& remote,
                                 OverlayPlacement placement) {
  const auto count_all = [&](const OverlayPlacement& each, int references) {
    count(each.entries, references);
    if (peer_rules_.bridge_knows_remotes) count_bridged(each, references);
    if (each.accepted) nodes_.count(spec.node, spec.vtep, references);
    if (each.keyless) keyless_.count(spec.vtep, references);
  };
  count_all(placement, 1);
  count_all(remote.placement, -1);
  refused_remotes_.erase(spec);
  if (!placement.errors.empty()) refused_remotes_.insert(spec);
  remote.placement = std::move(placement);
}

void OverlayModel::count(const OverlayEntries& entries, int references) {
  for (const vxlan::Fdb& fdb : entries.fdb) fdb_.count(fdb, references);
  for (const vxlan::Neigh& neigh : entries.neighs) neighs_.count(neigh, references);
  for (const auto& host : entries.tunnel_hosts) tunnel_hosts_.count(host, references);
  for (const vxlan::GuardMember& member : entries.guarded) guarded_.count(member, references);
}

void OverlayModel::count_bridged(const OverlayPlacement& placement, int references) {
  for (const vxlan::Fdb& fdb : placement.entries.fdb) {
    if (fdb.vtep) fdb_.count({fdb.link, fdb.mac, {}}, references);
  }
}

void OverlayModel::replace(OverlayEntries& held, OverlayEntries next) {
  count(next, 1);
  count(held, -1);
  held = std::move(next);
}

bool OverlayModel::can_probe(const NodeId& node) const {
  return nodes_.owns_probe_mac(node) && !has_mac(probe_mac(node));
}

void OverlayModel::set_probed(const NodeId& node, bool probed) {
  if (probed ? probed_.insert(node).second : probed_.erase(node) != 0) outdated_peers_.insert(node);
}

void OverlayModel::finish(Extras extras, const TunnelKeys& keys) {
  const auto same = [](const RemoteGroups* a, const RemoteGroups& b) { return *a == b; };
  if (!std::ranges::equal(extras.groups, groups_, same)) {
    groups_.clear();
    for (const RemoteGroups* const report : extras.groups) groups_.push_back(*report);
    groups_outdated_ = true;
  }
  if (std::exchange(groups_outdated_, false)) {
    plan_groups(keys);
    floating_outdated_ = tunnel_changed_ = true;
  }
  if (!outdated_peers_.empty()) plan_peers(keys);
  if (std::exchange(floating_outdated_, false) || extras.floating != floating_) {
    floating_ = std::move(extras.floating);
    plan_floating();
  }
  follow_guarded(extras);
  const auto hosts = tunnel_hosts_.take_changes();
  for (const auto& [mac, key] : hosts.removed) {
    tunnel_.hosts.erase(mac);
    changed_tunnel_hosts_[mac].reset();
  }
  for (const auto& [mac, key] : hosts.added) changed_tunnel_hosts_[mac] = tunnel_.hosts[mac] = key;
}

void OverlayModel::follow_guarded(Extras& extras) {
  if (extras.guarded != guarded_entries_.guarded) {
    replace(guarded_entries_, {.guarded = std::move(extras.guarded)});
  }
  if (extras.vips != vips_) {
    const auto [removed, added] = list_changes(vips_, extras.vips);
    for (const Ip* const vip : added) guarded_.count({.ips = {*vip}}, 1);
    for (const Ip* const vip : removed) guarded_.count({.ips = {*vip}}, -1);
  }
  vips_ = std::move(extras.vips);
  if (extras.policies == policies_) return;
  for (const auto& [id, policy] : extras.policies) {
    guard_listed_peers(std::exchange(policies_[id], nullptr).get(), policy.get(), guarded_);
  }
  for (const auto& [id, gone] : policies_) guard_listed_peers(gone.get(), nullptr, guarded_);
  policies_ = std::move(extras.policies);
}

void OverlayModel::plan_groups(const TunnelKeys& keys) {
  const OverlayNetwork& network = settings_.network;
  std::vector<const RemoteGroups*> reports;
  reports.reserve(groups_.size());
  for (const RemoteGroups& report : groups_) reports.push_back(&report);
  vxlan::NamespaceState space{.links = overlay_devices(settings_)};
  PeerRules rules{.flooded = flooded_groups(network, reports),
                  .tunnel = accepts(network, PathTransport::kTunnel),
                  .sending = uplink_name(network, transport_of(network)),
                  .probing = uplink_name(network, probed_transport(network))};
  tunnel_.vni = network.vni;
  tunnel_.mtu = settings_.mtu;
  tunnel_.groups.clear();
  tunnel_.unlisted.clear();
  if (rules.tunnel) plan_tunnel_groups(keys, reports);
  if (rules.sending != vxlan::kTunnelName) {
    // The other nodes get only the flooded groups.
    std::map<NodeId, Ip> listening;
    for (const RemoteGroups& report : groups_) {
      if (const auto node = nodes().find(report.node); node != nodes().end())
        listening.insert(*node);
    }
    const Replication replication = plan_replication(network, listening, reports);
    add_vxlan_replication(replication, listening, rules.sending, space);
    rules.bridge_knows_remotes = !replication.unlisted.empty();
  }
  devices_.space.links = std::move(space.links);
  devices_.standby = network.standby ? uplink_name(network, *network.standby) : "";
  replace(group_entries_, {.fdb = std::move(space.fdb)});
  if (rules != peer_rules_) set_peer_rules(std::move(rules));
}

void OverlayModel::plan_tunnel_groups(const TunnelKeys& keys,
                                      const std::vector<const RemoteGroups*>& reports) {
  // A node without a key is known only while VXLAN sends.
  std::map<NodeId, Ip> keyed = nodes();
  std::erase_if(keyed, [&](const auto& node) { return !keys.contains(node); });
  const Replication replication = plan_replication(settings_.network, keyed, reports);
  const auto key_of = [&](const NodeId& node) { return keys.at({node, keyed.at(node)}); };
  for (const auto& [mac, listeners] : replication.groups) {
    std::set<TunnelKey>& receivers = tunnel_.groups[mac];
    for (const NodeId& node : listeners) receivers.insert(key_of(node));
  }
  for (const NodeId& node : replication.unlisted) tunnel_.unlisted.insert(key_of(node));
}

void OverlayModel::set_peer_rules(PeerRules rules) {
  if (rules.bridge_knows_remotes != peer_rules_.bridge_knows_remotes) {
    const int references = rules.bridge_knows_remotes ? 1 : -1;
    for (const auto& [spec, remote] : remotes_) count_bridged(remote.placement, references);
  }
  for (const auto& [node, peer] : std::exchange(peers_, {})) {
    count(peer, -1);
    outdated_peers_.insert(node);
  }
  peer_rules_ = std::move(rules);
}

void OverlayModel::plan_peers(const TunnelKeys& keys) {
  for (const NodeId& node : std::exchange(outdated_peers_, {})) {
    if (const auto before = peers_.extract(node)) count(before.mapped(), -1);
    const auto vtep = nodes().find(node);
    if (vtep == nodes().end()) continue;
    Peer& peer = peers_[node] = {node, vtep->second, probed_.contains(node)};
    const auto key = keys.find(*vtep);
    if (needs_keys(settings_.network) && key != keys.end()) peer.key = key->second;
    count(peer, 1);
  }
  floating_outdated_ = true;
  const auto [removed, added] = peer_keys_.take_changes();
  TunnelPeerChanges changes{{removed.begin(), removed.end()}, {added.begin(), added.end()}};
  if (changes.empty()) return;
  if (peer_rules_.tunnel) changes.flooded = peer_rules_.flooded;
  changes.apply_to(tunnel_);
  // A reader that has not taken the previous changes gets the whole table.
  if (!std::exchange(changed_tunnel_peers_, std::move(changes)).empty()) tunnel_changed_ = true;
}

void OverlayModel::count(const Peer& peer, int references) {
  const Mac mac = probe_mac(peer.node);
  if (peer.key) peer_keys_.count(*peer.key, references);
  const PeerRules& rules = peer_rules_;
  if (rules.sending != vxlan::kTunnelName) {
    for (const Mac& group : rules.flooded)
      fdb_.count({rules.sending, group, peer.vtep}, references);
  }
  if (!peer.probed) return;
  const auto reach_by = [&](const std::string& uplink) {
    if (uplink != vxlan::kTunnelName) {
      fdb_.count({uplink, mac, peer.vtep}, references);
    } else if (peer.key) {
      tunnel_hosts_.count({mac, *peer.key}, references);
    }
  };
  reach_by(rules.sending);
  if (rules.probing != rules.sending) reach_by(rules.probing);
  if (rules.bridge_knows_remotes) fdb_.count({rules.sending, mac, {}}, references);
}

void OverlayModel::plan_floating() {
  // The old entries must not look like those of an endpoint.
  replace(floating_entries_, {});
  OverlayEntries entries;
  for (const FloatingAddress& holder : floating_) {
    if (holder.address.is_v4() || settings_.no_ipv6.empty()) add_holder(holder, entries);
  }
  replace(floating_entries_, std::move(entries));
}

// An address that a remote endpoint holds is one more neighbor of that endpoint. A local holder
// answers ARP and ND itself. A virtual MAC is forwarded like the holder's own MAC, and follows the
// first of the addresses that share it.
void OverlayModel::add_holder(const FloatingAddress& holder, OverlayEntries& out) const {
  std::vector<vxlan::Fdb> entries;
  if (!holder.local) {
    entries = uplink_entries(holder.endpoint_mac);
  } else if (endpoint(holder.endpoint) != nullptr) {
    entries.push_back({vxlan::port_name(holder.endpoint), holder.endpoint_mac, {}});
  }
  if (entries.empty()) return;
  if (!holder.local) {
    const std::string_view uplink = peer_rules_.sending;
    const std::string answering(uplink == vxlan::kTunnelName ? vxlan::kBridgeName : uplink);
    if (neigh(answering, holder.address) == nullptr) {
      out.neighs.push_back({answering, holder.address, holder.mac});
    }
  }
  if (holder.mac == holder.endpoint_mac || !uplink_entries(holder.mac).empty() ||
      std::ranges::find(out.fdb, holder.mac, &vxlan::Fdb::mac) != out.fdb.end()) {
    return;
  }
  for (vxlan::Fdb& entry : entries) {
    entry.mac = holder.mac;
    out.fdb.push_back(std::move(entry));
  }
  const auto host = tunnel_hosts_.all().lower_bound({holder.endpoint_mac, {}});
  if (host != tunnel_hosts_.all().end() && host->first.first == holder.endpoint_mac) {
    out.tunnel_hosts.emplace_back(holder.mac, host->first.second);
  }
}

std::vector<vxlan::Fdb> OverlayModel::uplink_entries(const Mac& mac) const {
  const std::string& uplink = peer_rules_.sending;
  std::vector<vxlan::Fdb> entries;
  for (auto entry = fdb_.all().lower_bound({uplink, mac, {}});
       entry != fdb_.all().end() && entry->first.link == uplink && entry->first.mac == mac;
       ++entry) {
    entries.push_back(entry->first);
  }
  return entries;
}

OverlayModel::Changes OverlayModel::take_changes() {
  return {std::exchange(changed_endpoints_, {}),
          fdb_.take_changes(),
          neighs_.take_changes(),
          guarded_.take_changes(),
          std::exchange(changed_tunnel_hosts_, {}),
          std::exchange(changed_tunnel_peers_, {}),
          std::exchange(tunnel_changed_, false)};
}

vxlan::DesiredOverlay OverlayModel::whole() const {
  vxlan::DesiredOverlay overlay = devices_;
  for (const auto& [fdb, references] : fdb_.all()) overlay.space.fdb.push_back(fdb);
  for (const auto& [neigh, references] : neighs_.all()) overlay.space.neighs.push_back(neigh);
  for (const auto& [id, local] : locals_) {
    if (local.desired) overlay.endpoints.push_back(*local.desired);
  }
  return overlay;
}

const vxlan::DesiredEndpoint* OverlayModel::endpoint(const EndpointId& id) const {
  const auto found = locals_.find(id);
  if (found == locals_.end()) return nullptr;
  const std::optional<vxlan::DesiredEndpoint>& desired = found->second.desired;
  return desired ? &*desired : nullptr;
}

const vxlan::DesiredEndpoint* OverlayModel::endpoint_at(std::string_view port) const {
  if (!port.starts_with(vxlan::kPortPrefix)) return nullptr;
  for (auto [entry, end] = claims_.equal_range(std::string(port)); entry != end; ++entry) {
    const std::optional<vxlan::DesiredEndpoint>& desired = entry->second.local->desired;
    if (desired) return &*desired;
  }
  return nullptr;
}

bool OverlayModel::has_entries_at(const std::string& port) const {
  return std::ranges::count(floating_entries_.fdb, port, &vxlan::Fdb::link) > 0;
}

std::optional<std::string> OverlayModel::bridge_port_of(const Mac& mac) const {
  for (auto [entry, end] = claims_.equal_range(mac); entry != end; ++entry) {
    const Local* const local = entry->second.local;
    if (local != nullptr && local->desired) return vxlan::port_name(local->spec.id);
  }
  for (const auto& entries : {uplink_entries(mac), floating_entries_.fdb}) {
    for (const vxlan::Fdb& fdb : entries) {
      if (fdb.mac == mac && !fdb.vtep) return fdb.link;
    }
  }
  return std::nullopt;
}

const vxlan::Neigh* OverlayModel::neigh(const std::string& link, const Ip& ip) const {
  const auto found = neighs_.all().lower_bound({link, ip, Mac()});
  if (found == neighs_.all().end()) return nullptr;
  return found->first.link == link && found->first.ip == ip ? &found->first : nullptr;
}

bool OverlayModel::has_mac(const Mac& mac) const { return claims_.contains(mac); }

void OverlayModel::report(std::map<EndpointId, Error>& endpoint_errors,
                          std::vector<Error>& problems) const {
  for (const EndpointId& id : refused_locals_) {
    endpoint_errors.emplace(id, locals_.at(id).placement.errors.front());
  }
  if (!used()) return;
  for (const RemoteEndpoint& remote : refused_remotes_) {
    const std::vector<Error>& errors = remotes_.at(remote).placement.errors;
    problems.insert(problems.end(), errors.begin(), errors.end());
  }
  const OverlayNetwork& network = settings_.network;
  const auto is_v6 = [](const Prefix& subnet) { return subnet.ip.is_v6(); };
  if (!settings_.no_ipv6.empty() && !network.ingress &&
      std::ranges::any_of(network.subnets, is_v6)) {
    problems.push_back(unavailable("network " + network.name +
                                   " carries only IPv4 on this node, because " +
                                   settings_.no_ipv6));
  }
  for (const auto& [host, endpoints] : keyless_.all()) problems.push_back(no_key(network, host));
}

}  // namespace shoal::worker
