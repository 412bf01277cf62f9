#include "worker/overlay/peers.h"

#include <algorithm>

#include "model/container/project.h"
#include "model/ingress.h"
#include "worker/dns/names/inherited_names.h"

namespace shoal::worker {
namespace {

constexpr size_t kShortIdLength = 12;  // as Docker prints ids

// Of a record's addresses those that are nobody else's; link-local ones name nobody.
std::vector<Ip> leased(std::vector<Ip> ips) {
  std::erase_if(ips, [](const Ip& ip) { return ip.is_link_local(); });
  return ips;
}

// A task's endpoints are named SERVICE.SLOT.TASK.
std::optional<manager::TaskId> task_of(const EndpointRecord& record) {
  if (std::ranges::count(record.name, '.') < 2) return std::nullopt;
  const std::string last = record.name.substr(record.name.rfind('.') + 1);
  return is_id(last) ? std::optional(manager::TaskId(last)) : std::nullopt;
}

RemoteEndpoint remote_of(const NetworkId& network, const NodeId& owner,
                         const EndpointRecord& record) {
  const bool gate = record.name.starts_with(manager::kIngressEndpointPrefix);
  return {network, record.ips, record.mac, record.vtep, owner, gate};
}

}  // namespace

dns::NameEntry name_entry(const NetworkId& network, const std::string& network_name,
                          const std::string& key, const EndpointRecord& record) {
  dns::NameEntry out;
  out.network = network;
  out.network_name = network_name;
  out.key = key;
  out.name = record.name;
  out.aliases = record.aliases;
  out.project = tagged_project(record.aliases);
  if (is_id(key)) out.short_id = key.substr(0, kShortIdLength);
  out.ips = leased(record.ips);
  return out;
}

void Peers::set_self(const Ip& self) {
  self_ = self;
  reconsider();
}

bool Peers::reconsider() {
  bool changed = false;
  for (auto& [where, entry] : std::exchange(ignored_, {})) {
    changed |=
        upsert(where.first, entry.network_name, where.second, entry.owner, std::move(entry.record));
  }
  return changed;
}

bool Peers::upsert(const NetworkId& network, const std::string& network_name,
                   const std::string& key, const NodeId& owner, EndpointRecord record) {
  if (record.vtep == self_ || (is_foreign_ && is_foreign_(owner, record))) {
    ignored_.insert_or_assign({network, key}, Ignored{network_name, owner, std::move(record)});
    return false;
  }
  ignored_.erase({network, key});
  const EndpointRecord* const known = find(network, key, owner);
  const bool same = known != nullptr && *known == record;
  const bool was_hidden = unhide({network, key});
  if (same && !was_hidden) return false;
  const bool dropped = drop_taken(network, key, leased(record.ips), record.mac, record.rank);
  Table& table = networks_[network];
  if (!same) {
    if (on_vtep_) on_vtep_(owner, record.vtep);
    erase(network, key);
    Known& added = table.endpoints[key] = {key, owner, std::move(record)};
    ++count_;
    table.claims.add(added);
    added.loses = table.claims.must_lose(added);
    if (!added.loses) set_routed(network, added, true);
    review(network, table.claims.rivals_of(added));
    table.revision = ++last_revision_;
  }
  Known& current = table.endpoints.at(key);
  current.network_name = network_name;
  update_names({network, key});
  // A container that is recreated must not share its name with its predecessor.
  for (const Place& old : hidden_with(current.record.name)) {
    if (old.first != network || current.loses) continue;
    const Known& hidden = table.endpoints.at(old.second);
    if (hidden.owner != owner && std::ranges::contains(hidden.record.aliases, kPerHostTag) &&
        std::ranges::contains(current.record.aliases, kPerHostTag)) {
      continue;
    }
    names_.remove(network, old.second);
    table.endpoints.at(old.second).superseded = true;
  }
  return dropped || !same;
}

void Peers::set_routed(const NetworkId& network, const Known& known, bool routed) {
  RemoteEndpoint remote = remote_of(network, known.owner, known.record);
  const auto position = remotes_.lower_bound(remote);
  if (routed) {
    remotes_.insert(position, std::move(remote));
  } else {
    remotes_.erase(position);
  }
}

void Peers::review(const NetworkId& network, const std::vector<Known*>& claimants) {
  Table& table = networks_.at(network);
  for (Known* const each : claimants) {
    const bool loses = table.claims.must_lose(*each);
    if (std::exchange(each->loses, loses) == loses) continue;
    if (each->owner.empty()) {
      if (on_local_) on_local_(each->key);
      continue;
    }
    set_routed(network, *each, !loses);
    if (!each->superseded) update_names({network, each->key});
    table.revision = ++last_revision_;
  }
}

bool Peers::put_local(const NetworkId& network, const std::string& key, EndpointRecord record,
                      bool pinned) {
  Table& table = networks_[network];
  const auto [entry, added] = table.locals.try_emplace(key);
  Known& local = entry->second;
  if (!added) table.claims.remove(local);
  record.aliases.clear();
  local = {.key = key, .record = std::move(record), .pinned = pinned};
  table.claims.add(local);
  local.loses = table.claims.must_lose(local);
  review(network, table.claims.rivals_of(local));
  return local.loses;
}

void Peers::remove_local(const NetworkId& network, const std::string& key) {
  const auto table = networks_.find(network);
  if (table == networks_.end()) return;
  const auto local = table->second.locals.extract(key);
  if (local.empty()) return;
  table->second.claims.remove(local.mapped());
  review(network, table->second.claims.rivals_of(local.mapped()));
}

std::vector<Peers::Trait> Peers::traits_of(const Known& known) {
  std::vector<Trait> traits{known.owner, known.record.name, known.record.mac};
  traits.insert(traits.end(), known.record.ips.begin(), known.record.ips.end());
  return traits;
}

void Peers::hide(const Place& place, const Known& known) {
  hidden_.emplace(place, &known);
  for (const Trait& trait : traits_of(known)) hidden_by_[trait].insert(place);
}

bool Peers::unhide(const Place& place) {
  const auto hidden = hidden_.extract(place);
  if (hidden.empty()) return false;
  for (const Trait& trait : traits_of(*hidden.mapped())) {
    std::set<Place>& places = hidden_by_[trait];
    places.erase(place);
    if (places.empty()) hidden_by_.erase(trait);
  }
  return true;
}

std::set<Peers::Place> Peers::hidden_with(const Trait& trait) const {
  const auto found = hidden_by_.find(trait);
  return found == hidden_by_.end() ? std::set<Place>() : found->second;
}

// The caller removes the DNS records. An unknown endpoint is ignored.
void Peers::erase(const NetworkId& network, const std::string& key) {
  const auto table = networks_.find(network);
  if (table == networks_.end()) return;
  const auto known = table->second.endpoints.extract(key);
  if (known.empty()) return;
  unhide({network, key});
  --count_;
  table->second.claims.remove(known.mapped());
  if (!known.mapped().loses) set_routed(network, known.mapped(), false);
  review(network, table->second.claims.rivals_of(known.mapped()));
  table->second.revision = ++last_revision_;
}

bool Peers::remove(const NetworkId& network, const std::string& key, const NodeId& owner) {
  const auto ignored = ignored_.find({network, key});
  if (ignored != ignored_.end() && ignored->second.owner == owner) ignored_.erase(ignored);
  if (find(network, key, owner) == nullptr) return false;
  if (liveness_.daemon_failed(owner)) {
    hide({network, key}, networks_.at(network).endpoints.at(key));
    update_names({network, key});
    return false;
  }
  names_.remove(network, key);
  erase(network, key);
  return true;
}

void Peers::update_names(const Place& place) {
  const auto& [network, key] = place;
  Known& known = networks_.at(network).endpoints.at(key);
  known.superseded = false;
  const auto kept = kept_.find(known.owner);
  const auto is_kept = [&] {
    const std::optional<manager::TaskId> task = task_of(known.record);
    return kept != kept_.end() && (!task || kept->second.contains(*task));
  };
  if (!known.loses && (!hidden_.contains(place) || is_kept())) {
    dns::NameEntry entry = name_entry(network, known.network_name, key, known.record);
    entry.aliases.push_back(dns::owner_tag(known.owner));
    names_.upsert(std::move(entry));
  } else {
    names_.remove(network, key);
  }
}

void Peers::keep(const NodeId& owner, std::set<manager::TaskId> backends) {
  const auto [kept, added] = kept_.try_emplace(owner);
  if (!added && kept->second == backends) return;
  kept->second = std::move(backends);
  if (!liveness_.daemon_failed(owner)) return;
  for (const Place& place : hidden_with(owner)) update_names(place);
}

// A node that is back has until drop_hidden() to announce its endpoints again.
void Peers::stop_keeping(const NodeId& owner) {
  if (kept_.erase(owner) == 0 || !liveness_.daemon_failed(owner)) return;
  for (const Place& place : hidden_with(owner)) update_names(place);
}

bool Peers::hides_endpoints_of(const NodeId& owner) const { return hidden_by_.contains(owner); }

bool Peers::drop(const std::set<Place>& places) {
  for (const auto& [network, key] : places) {
    names_.remove(network, key);
    erase(network, key);
  }
  return !places.empty();
}

bool Peers::drop_node(const NodeId& owner) { return drop(hidden_with(owner)); }

bool Peers::drop_hidden() {
  std::set<Place> places;
  for (const auto& [place, known] : hidden_) {
    if (!liveness_.daemon_failed(known->owner)) places.insert(place);
  }
  return drop(places);
}

bool Peers::drop_taken(const NetworkId& network, const std::string& by, const std::vector<Ip>& ips,
                       const Mac& mac, LeaseRank rank) {
  std::set<Place> places = hidden_with(mac);
  for (const Ip& ip : ips) places.merge(hidden_with(ip));
  std::erase_if(places, [&](const Place& place) {
    const bool is_later = rank != LeaseRank() && hidden_.at(place)->record.rank > rank;
    return place.first != network || place.second == by || is_later;
  });
  return drop(places);
}

void Peers::remove_network(const NetworkId& network) {
  const auto is_on_it = [&](const auto& item) { return item.first.first == network; };
  std::erase_if(ignored_, is_on_it);
  const auto table = networks_.extract(network);
  if (!table.empty()) {
    for (const auto& [key, known] : table.mapped().endpoints) {
      unhide({network, key});
      if (!known.loses) set_routed(network, known, false);
    }
    count_ -= table.mapped().endpoints.size();
  }
  names_.remove_network(network);
}

uint64_t Peers::revision(const NetworkId& network) const {
  const auto found = networks_.find(network);
  return found == networks_.end() ? 0 : found->second.revision;
}

std::vector<const EndpointRecord*> Peers::view(const NetworkId& network) const {
  std::vector<const EndpointRecord*> out;
  const auto found = networks_.find(network);
  if (found == networks_.end()) return out;
  for (const auto& [key, known] : found->second.endpoints) out.push_back(&known.record);
  return out;
}

std::vector<EndpointRecord> Peers::records(const NetworkId& network) const {
  std::vector<EndpointRecord> out;
  for (const EndpointRecord* record : view(network)) out.push_back(*record);
  return out;
}

const EndpointRecord* Peers::find(const NetworkId& network, const std::string& key,
                                  const NodeId& owner) const {
  const auto table = networks_.find(network);
  if (table == networks_.end()) return nullptr;
  const auto known = table->second.endpoints.find(key);
  if (known == table->second.endpoints.end() || known->second.owner != owner) return nullptr;
  return &known->second.record;
}

bool Peers::has_address(const NetworkId& network, const Ip& ip) const {
  const auto table = networks_.find(network);
  return table != networks_.end() && table->second.claims.contains(ip);
}

}  // namespace shoal::worker
