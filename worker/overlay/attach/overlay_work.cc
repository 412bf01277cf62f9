#include "worker/overlay/attach/overlay_work.h"

#include <linux/neighbour.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

namespace shoal::worker {
namespace {

// Up to this many ports, flooding an announcement costs less than 0.1 ms.
constexpr size_t kAlwaysAnnouncePorts = 64;
// This is a /16. Beyond it, every address is announced.
constexpr size_t kMaxUsedAddresses = 1 << 16;
// The periodic dump is only a safeguard, because the kernel notifies every change of an entry. A
// dump of neighbors walks the entries of all namespaces of the machine. An overlay is therefore
// dumped once in as many periods as it has entries and ports, within these bounds.
constexpr size_t kMinPeriodsBetweenScans = 16;
constexpr size_t kMaxPeriodsBetweenScans = 128;

bool is_uplink_name(std::string_view name) {
  return vxlan::is_vxlan_name(name) || name == vxlan::kTunnelName;
}

// These two read a notification as vxlan::dump_overlay() reads the entry.
bool shows_fdb(const vxlan::Notification& entry) {
  const bool own_mac = (entry.flags & NTF_SELF) == 0 && (entry.state & NUD_PERMANENT) != 0;
  return !entry.removed && !own_mac;
}

std::optional<vxlan::Neigh> shown_neigh(const vxlan::Notification& entry, const std::string& link,
                                        const Ip& ip) {
  const bool permanent = (entry.state & NUD_PERMANENT) != 0;
  if (entry.removed || entry.state == NUD_NONE ||
      (entry.state & (NUD_NOARP | NUD_FAILED | NUD_INCOMPLETE)) != 0 ||
      (link == vxlan::kBridgeName && !permanent)) {
    return std::nullopt;
  }
  return vxlan::Neigh{link, ip, entry.mac.value_or(Mac()), permanent};
}

// The port's alias may continue with the MTU that the workload chose (vxlan/plan/endpoint_mtu.h).
bool is_intact_port(const vxlan::Link& port, const vxlan::DesiredEndpoint& endpoint) {
  return port.up && port.port == endpoint.port && port.mtu == endpoint.mtu &&
         port.alias.starts_with(vxlan::endpoint_alias(endpoint.id));
}

}  // namespace

void OverlayWork::note(const vxlan::Notifications& notifications, const OverlayModel& model) {
  using Kind = vxlan::Notification::Kind;
  // One change causes several notifications, and only the last one for an object shows its state.
  std::map<int, bool> removed_links;
  std::map<vxlan::Fdb, std::optional<bool>> fdb;  // whether it is static; nothing: absent
  std::map<std::pair<std::string, Ip>, std::optional<vxlan::Neigh>> neighs;
  std::map<Mac, std::string> bridged;  // the port that the bridge's entry names
  for (const vxlan::Notification& each : notifications.all) {
    if (each.kind == Kind::kLink) {
      std::string& name = names_[each.index];
      if (!name.empty() && name != each.name) note_link(name, true, model);
      name = each.name;
      removed_links[each.index] = each.removed;
      continue;
    }
    const auto link = names_.find(each.index);
    if (link == names_.end()) continue;
    const std::string& name = link->second;
    if (each.kind == Kind::kFdb && each.mac) {
      const bool self = (each.flags & NTF_SELF) != 0;
      // The bridge's own entries are those of the path probes.
      if (name == vxlan::kBridgeName && each.removed) links.insert(name);
      if (self && !vxlan::is_vxlan_name(name)) continue;
      if (!self && !each.removed) bridged[*each.mac] = name;
      const auto vtep = self ? std::optional(each.ip.value_or(Ip())) : std::nullopt;
      const bool is_static = (each.state & (NUD_PERMANENT | NUD_NOARP)) != 0;
      fdb[{name, *each.mac, vtep}] = shows_fdb(each) ? std::optional(is_static) : std::nullopt;
    } else if (each.kind == Kind::kNeighbor && each.ip &&
               (vxlan::is_vxlan_name(name) || name == vxlan::kBridgeName)) {
      neighs[{name, *each.ip}] = shown_neigh(each, name, *each.ip);
    }
  }
  for (const auto& [index, removed] : removed_links) {
    note_link(names_.at(index), removed, model);
    // A port that has only left its bridge is notified again right away.
    if (removed) names_.erase(index);
  }
  for (const auto& [key, is_static] : fdb) {
    vxlan::Fdb entry = key;
    entry.is_static = is_static.value_or(true);
    note_fdb(entry, is_static.has_value(), model);
  }
  // When an entry moves to another port, the kernel notifies no removal from the old one.
  for (const auto& [mac, port] : bridged) {
    if (model.bridge_port_of(mac).value_or(port) != port) rescan = true;
  }
  for (const auto& [key, shown] : neighs) {
    const vxlan::Neigh* const wanted = model.neigh(key.first, key.second);
    if (wanted == nullptr ? shown.has_value() : shown != *wanted) rescan = true;
  }
  if (!notifications.lost) return;
  rescan = true;
  // Only the port reveals that a runtime has moved an interface whose namespace is unknown.
  for (const auto& [id, local] : model.locals()) {
    if (local.spec.handed_over) stirred.insert(id);
  }
}

void OverlayWork::note_link(const std::string& name, bool removed, const OverlayModel& model) {
  if (const vxlan::DesiredEndpoint* const endpoint = model.endpoint_at(name)) {
    stirred.insert(endpoint->id);
    if (removed) entries.erase(endpoint->id);
    // The entry of a virtual MAC may be waiting for this port.
    if (model.has_entries_at(name)) rescan = true;
  } else if (removed && model.devices().space.find(name) != nullptr) {
    rescan = true;
  } else if (!removed || !name.starts_with(vxlan::kPortPrefix)) {
    links.insert(name);
  }
}

void OverlayWork::note_fdb(const vxlan::Fdb& fdb, bool present, const OverlayModel& model) {
  const vxlan::DesiredEndpoint* const endpoint = model.endpoint_at(fdb.link);
  if (endpoint == nullptr && !is_uplink_name(fdb.link)) return;
  if (endpoint == nullptr || endpoint->mac != fdb.mac) {
    if (present != model.fdb().contains(fdb)) rescan = true;
  } else if (present && fdb.is_static) {
    entries[endpoint->id] = fdb.mac;
  } else {
    entries.erase(endpoint->id);
    stirred.insert(endpoint->id);
  }
}

void OverlayWork::note(const vxlan::NamespaceState& seen, const OverlayModel& model) {
  rescan = false;
  periods_since_scan = 0;
  links.clear();
  names_.clear();
  entries.clear();
  for (const vxlan::Fdb& fdb : seen.fdb) {
    const vxlan::DesiredEndpoint* const endpoint = model.endpoint_at(fdb.link);
    if (endpoint != nullptr && endpoint->mac == fdb.mac && fdb.is_static) {
      entries.emplace(endpoint->id, fdb.mac);
    }
  }
  std::set<EndpointId> intact;
  for (const vxlan::Link& link : seen.links) {
    names_.emplace(link.index, link.name);
    const vxlan::DesiredEndpoint* const endpoint = model.endpoint_at(link.name);
    if (endpoint != nullptr && is_intact_port(link, *endpoint)) intact.insert(endpoint->id);
  }
  for (const auto& [id, local] : model.locals()) {
    if (local.desired && !(intact.contains(id) && entries.contains(id))) due.insert(id);
  }
  if (!std::exchange(scanned_, true)) {
    // Endpoints that an earlier process attached may have cached any address.
    history_lost_ = std::ranges::count(seen.links, vxlan::LinkKind::kVeth, &vxlan::Link::kind) > 0;
  }
  // A plan that failed halfway may have added entries that were never recorded.
  for (const vxlan::Neigh& neigh : seen.neighs) needs_announcement(neigh.ip, model);
}

void OverlayWork::check_periodically(const OverlayModel& model) {
  links.emplace(vxlan::kBridgeName);
  const size_t size = model.entries() + model.locals().size();
  if (periods_since_scan >= std::clamp(size, kMinPeriodsBetweenScans, kMaxPeriodsBetweenScans)) {
    rescan = true;
  }
}

bool OverlayWork::needs_announcement(const Ip& address, const OverlayModel& model) {
  if (history_lost_) return true;
  const bool first_use = used_addresses_.insert(address).second;
  if (used_addresses_.size() > kMaxUsedAddresses) {
    history_lost_ = true;
    used_addresses_.clear();
  }
  // A local holder of a floating address has no entry, so its use is not recorded.
  const std::vector<Ip>& floating = model.settings().network.floating;
  return !first_use || model.locals().size() <= kAlwaysAnnouncePorts ||
         std::ranges::find(floating, address) != floating.end();
}

}  // namespace shoal::worker
