#include "worker/dns/names/name_table.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "base/ports/ports.h"
#include "base/types/strings.h"
#include "model/container/project.h"
#include "worker/dns/names/address_set.h"
#include "worker/dns/names/entry_kinds.h"

namespace shoal::worker::dns {
namespace {

struct TextHash {
  using is_transparent = void;
  size_t operator()(std::string_view text) const noexcept {
    return std::hash<std::string_view>{}(text);
  }
};
template <typename Value>
using TextMap = std::unordered_map<std::string, Value, TextHash, std::equal_to<>>;

struct Bucket {
  AddressSet v4;
  AddressSet v6;
  std::set<const NameEntry*> entries;
  size_t services = 0;  // of the entries
  size_t tasks = 0;
  size_t namesakes = 0;
};

// Returns the addresses of the entries that `hides` does not select.
template <typename Predicate>
Bucket bucket_without(const Bucket& bucket, Predicate hides) {
  Bucket out;
  for (const NameEntry* entry : bucket.entries) {
    if (hides(*entry)) continue;
    for (const Ip& ip : entry->ips) (ip.is_v4() ? out.v4 : out.v6).add(ip);
  }
  return out;
}

// The lower-case names of an entry that can be asked for, each once.
std::vector<std::string> index_names(const NameEntry& entry) {
  std::vector<std::string> names;
  const auto add = [&names](std::string_view text) {
    if (text.empty() || !Name::from_text(text)) return;
    if (text.ends_with('.')) text.remove_suffix(1);
    if (!text.empty()) names.push_back(to_lowercase(text));
  };
  add(entry.name);
  add(entry.short_id);
  for (const std::string& alias : entry.aliases) add(alias);
  std::sort(names.begin(), names.end());
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return names;
}

void shuffle(std::vector<Ip>& addresses, uint64_t random) {
  SeededRng rng(random);
  for (size_t i = addresses.size(); i > 1; --i)
    std::swap(addresses[i - 1], addresses[rng.below(i)]);
}

void add_to_index(TextMap<Bucket>& index, const NameEntry& entry) {
  for (const std::string& name : index_names(entry)) {
    Bucket& bucket = index[name];
    if (is_namesake(entry, name)) ++bucket.namesakes;
    bucket.entries.insert(&entry);
    if (!entry.service.empty()) ++bucket.services;
    if (is_task_entry(entry)) ++bucket.tasks;
    for (const Ip& ip : entry.ips) (ip.is_v4() ? bucket.v4 : bucket.v6).add(ip);
  }
}

void remove_from_index(TextMap<Bucket>& index, const NameEntry& entry) {
  for (const std::string& name : index_names(entry)) {
    const auto bucket = index.find(name);
    bucket->second.entries.erase(&entry);
    if (!entry.service.empty()) --bucket->second.services;
    if (is_task_entry(entry)) --bucket->second.tasks;
    if (is_namesake(entry, name)) --bucket->second.namesakes;
    if (bucket->second.entries.empty()) {
      index.erase(bucket);
      continue;
    }
    for (const Ip& ip : entry.ips) (ip.is_v4() ? bucket->second.v4 : bucket->second.v6).remove(ip);
  }
}

// Adds the entry's owner to those of a name, as AmbiguousName describes them.
void add_owner(std::map<std::string, std::string>& owners, const NameEntry& entry) {
  const std::string& name = entry.service.empty() ? entry.name : entry.service;
  std::string owner = "no project";
  if (!entry.project.empty()) {
    owner = "project " + entry.project;
  } else if (!entry.service.empty()) {
    owner = "service " + entry.service;
  } else if (std::ranges::count(name, '.') >= 2) {
    return;  // The task SERVICE.SLOT.ID does not compete with its service for its hostname.
  }
  std::string& example = owners.try_emplace(owner, name).first->second;
  example = std::min(example, name);
}

}  // namespace

bool is_task_entry(const NameEntry& entry) {
  const std::string_view name = entry.name;
  return entry.service.empty() && std::ranges::count(name, '.') >= 2 &&
         is_id(name.substr(name.rfind('.') + 1));
}

// By project, and then by holder. Each holder has pairs of a network and a name, in lower case.
struct NameTable::Reservations {
  TextMap<TextMap<std::vector<std::pair<std::string, std::string>>>> projects;

  bool has_own_container(std::string_view name) const {
    const std::string reserved = std::string(kOwnNamePrefix).append(name);
    for (const auto& [project, holders] : projects) {
      for (const auto& [holder, names] : holders) {
        if (std::ranges::contains(names | std::views::values, reserved)) return true;
      }
    }
    return false;
  }
};

struct NameTable::Network {
  NetworkId id;
  std::string name;  // as given
  std::string key;   // lower case
  bool by_link_only = false;
  const Reservations* reservations = nullptr;  // the table's
  TextMap<NameEntry> entries;
  TextMap<Bucket> by_name;
  TextMap<TextMap<Bucket>> by_project;                          // and then by name
  std::unordered_map<Ip, std::vector<const NameEntry*>> by_ip;  // sorted by key

  void index(const NameEntry& entry);
  void unindex(const NameEntry& entry);
  void add_owner_of(const Ip& ip, const NameEntry& entry);
  void remove_owner_of(const Ip& ip, const NameEntry& entry);
  std::vector<Bucket*> buckets_of(const NameEntry& entry);
  // With a `project`, these see only that project's entries.
  const Bucket* bucket_of(std::string_view wanted, std::string_view project) const;
  // `of_service` says that a service has the name on another of the asker's networks.
  void find(std::string_view wanted, std::string_view project, bool v4, bool v6, uint64_t random,
            bool& exists, std::vector<Ip>& out, bool of_service = false) const;
};

void NameTable::Network::index(const NameEntry& entry) {
  add_to_index(by_name, entry);
  if (!entry.project.empty()) add_to_index(by_project[entry.project], entry);
  for (const Ip& ip : entry.ips) add_owner_of(ip, entry);
}

void NameTable::Network::add_owner_of(const Ip& ip, const NameEntry& entry) {
  auto& owners = by_ip[ip];
  const auto at =
      std::lower_bound(owners.begin(), owners.end(), &entry,
                       [](const NameEntry* a, const NameEntry* b) { return a->key < b->key; });
  owners.insert(at, &entry);
}

void NameTable::Network::unindex(const NameEntry& entry) {
  remove_from_index(by_name, entry);
  if (const auto own = by_project.find(entry.project); own != by_project.end()) {
    remove_from_index(own->second, entry);
    if (own->second.empty()) by_project.erase(own);
  }
  for (const Ip& ip : entry.ips) remove_owner_of(ip, entry);
}

void NameTable::Network::remove_owner_of(const Ip& ip, const NameEntry& entry) {
  const auto owners = by_ip.find(ip);
  std::erase(owners->second, &entry);
  if (owners->second.empty()) by_ip.erase(owners);
}

std::vector<Bucket*> NameTable::Network::buckets_of(const NameEntry& entry) {
  std::vector<Bucket*> out;
  for (const std::string& each : index_names(entry)) {
    out.push_back(&by_name.at(each));
    if (!entry.project.empty()) out.push_back(&by_project.at(entry.project).at(each));
  }
  return out;
}

const Bucket* NameTable::Network::bucket_of(std::string_view wanted,
                                            std::string_view project) const {
  const TextMap<Bucket>* names = &by_name;
  if (!project.empty()) {
    const auto own = by_project.find(project);
    if (own == by_project.end()) return nullptr;
    names = &own->second;
  }
  const auto bucket = names->find(wanted);
  return bucket == names->end() ? nullptr : &bucket->second;
}

void NameTable::Network::find(std::string_view wanted, std::string_view project, bool v4, bool v6,
                              uint64_t random, bool& exists, std::vector<Ip>& out,
                              bool of_service) const {
  exists = exists || by_name.contains(wanted);
  const Bucket* bucket = bucket_of(wanted, project);
  if (bucket == nullptr) return;
  Bucket others;
  if (bucket->tasks > 0 && (of_service || bucket->services > 0)) {
    others = bucket_without(*bucket, is_task_entry);
    bucket = &others;
  } else if (bucket->namesakes > 0 && reservations->has_own_container(wanted)) {
    others = bucket_without(*bucket, [&](const auto& each) { return is_namesake(each, wanted); });
    bucket = &others;
  }
  // Both families together: each keeps a half, so that neither crowds the other out.
  const size_t room = v4 && v6 ? kMaxAddresses / 2 : kMaxAddresses;
  if (v4) bucket->v4.append_to(out, room, random);
  if (v6) bucket->v6.append_to(out, room, random);
}

NameTable::NameTable() : reservations_(std::make_unique<Reservations>()) {}
NameTable::~NameTable() = default;
NameTable::NameTable(NameTable&&) noexcept = default;
NameTable& NameTable::operator=(NameTable&&) noexcept = default;

void NameTable::upsert(NameEntry entry) {
  std::sort(entry.ips.begin(), entry.ips.end());
  entry.ips.erase(std::unique(entry.ips.begin(), entry.ips.end()), entry.ips.end());
  auto& network = networks_[entry.network];
  if (!network) network = std::make_unique<Network>();
  network->id = entry.network;
  network->reservations = reservations_.get();
  if (network->name != entry.network_name) {
    network->name = entry.network_name;
    network->key = to_lowercase(entry.network_name);
  }
  network->by_link_only = entry.by_link_only;
  const auto [at, is_new] = network->entries.try_emplace(entry.key);
  if (is_new) {
    ++size_;
  } else {
    if (at->second == entry) return;
    network->unindex(at->second);
  }
  at->second = std::move(entry);
  network->index(at->second);
  if (observer_) observer_(at->second);
}

void NameTable::edit(const EditedAddresses& edit) {
  const auto found = networks_.find(edit.network);
  if (found == networks_.end()) return;
  Network& network = *found->second;
  const auto known = network.entries.find(edit.key);
  if (known == network.entries.end()) return;
  NameEntry& entry = known->second;
  const std::vector<Bucket*> buckets = network.buckets_of(entry);
  for (const Ip& ip : edit.removed) {
    const auto at = std::lower_bound(entry.ips.begin(), entry.ips.end(), ip);
    if (at == entry.ips.end() || *at != ip) continue;
    entry.ips.erase(at);
    network.remove_owner_of(ip, entry);
    for (Bucket* bucket : buckets) (ip.is_v4() ? bucket->v4 : bucket->v6).remove(ip);
  }
  for (const Ip& ip : edit.added) {
    const auto at = std::lower_bound(entry.ips.begin(), entry.ips.end(), ip);
    if (at != entry.ips.end() && *at == ip) continue;
    entry.ips.insert(at, ip);
    network.add_owner_of(ip, entry);
    for (Bucket* bucket : buckets) (ip.is_v4() ? bucket->v4 : bucket->v6).add(ip);
  }
  if (observer_) observer_(edit);
}

bool NameTable::remove(const NetworkId& network_id, std::string_view key) {
  if (observer_) observer_(RemovedName{network_id, std::string(key)});
  const auto network = networks_.find(network_id);
  if (network == networks_.end()) return false;
  const auto entry = network->second->entries.find(key);
  if (entry == network->second->entries.end()) return false;
  network->second->unindex(entry->second);
  network->second->entries.erase(entry);
  --size_;
  if (network->second->entries.empty()) networks_.erase(network);
  return true;
}

void NameTable::remove_network(const NetworkId& network_id) {
  if (observer_) observer_(RemovedNames{network_id});
  const auto network = networks_.find(network_id);
  if (network == networks_.end()) return;
  size_ -= network->second->entries.size();
  networks_.erase(network);
}

const NameTable::Network* NameTable::visible(const NetworkId& id) const {
  const auto network = networks_.find(id);
  if (network == networks_.end() || network->second->by_link_only) return nullptr;
  return network->second.get();
}

void NameTable::reserve(const std::string& project, const std::string& holder,
                        const std::map<std::string, std::vector<std::string>>& names) {
  if (observer_) observer_(ReservedNames{project, holder, names});
  auto& holders = reservations_->projects[project];
  holders.erase(holder);
  for (const auto& [network, list] : names) {
    for (const std::string& name : list) {
      holders[holder].emplace_back(to_lowercase(network), to_lowercase(name));
    }
  }
  if (holders.empty()) reservations_->projects.erase(project);
}

void NameTable::apply(NameChange change) {
  if (auto* const entry = std::get_if<NameEntry>(&change)) {
    upsert(std::move(*entry));
  } else if (const auto* const one = std::get_if<RemovedName>(&change)) {
    remove(one->network, one->key);
  } else if (const auto* const all = std::get_if<RemovedNames>(&change)) {
    remove_network(all->network);
  } else if (const auto* const edited = std::get_if<EditedAddresses>(&change)) {
    edit(*edited);
  } else {
    const auto& reserved = std::get<ReservedNames>(change);
    reserve(reserved.project, reserved.holder, reserved.names);
  }
}

std::vector<NameChange> NameTable::contents() const {
  std::vector<NameChange> out;
  out.reserve(size_);
  for (const auto& [id, network] : networks_) {
    for (const auto& [key, entry] : network->entries) {
      std::get<NameEntry>(out.emplace_back(entry)).network_name = network->name;
    }
  }
  for (const auto& [project, holders] : reservations_->projects) {
    for (const auto& [holder, names] : holders) {
      ReservedNames reserved{project, holder, {}};
      for (const auto& [network, name] : names) reserved.names[network].push_back(name);
      out.emplace_back(std::move(reserved));
    }
  }
  return out;
}

std::string_view NameTable::network_key(const NetworkId& id) const {
  const Network* const network = visible(id);
  return network == nullptr ? std::string_view() : network->key;
}

std::vector<std::string_view> NameTable::names_on(const NetworkId& id) const {
  std::vector<std::string_view> out;
  if (const Network* const network = visible(id)) {
    for (const auto& [name, bucket] : network->by_name) out.push_back(name);
  }
  return out;
}

bool NameTable::project_has(const Network& network, std::string_view project,
                            std::string_view name) const {
  if (project.empty()) return false;
  if (network.bucket_of(name, project) != nullptr) return true;
  const auto holders = reservations_->projects.find(project);
  if (holders == reservations_->projects.end()) return false;
  for (const auto& [holder, names] : holders->second) {
    for (const auto& [where, reserved] : names) {
      if (reserved == name && (where == network.key || where == network.id.str())) return true;
    }
  }
  return false;
}

Found NameTable::linked(const NetworkId& id, const Name& name, bool want_v4, bool want_v6,
                        Answer& out, std::string_view project) const {
  out.addresses.clear();
  out.names.clear();
  const auto network = networks_.find(id);
  if (network == networks_.end()) return Found::kUnknown;
  std::array<char, kMaxNameSize> buffer;
  bool exists = false;
  const std::string_view text = name.key(buffer);
  if (!project_has(*network->second, project, text)) project = {};
  network->second->find(text, project, want_v4, want_v6, 0, exists, out.addresses);
  return !out.addresses.empty() ? Found::kAnswer : exists ? Found::kNoData : Found::kUnknown;
}

Found NameTable::lookup(std::span<const NetworkId> networks, const Name& name, bool want_v4,
                        bool want_v6, uint64_t random, Answer& out,
                        std::string_view project) const {
  out.addresses.clear();
  out.names.clear();
  std::array<char, kMaxNameSize> buffer;
  const std::string_view text = name.key(buffer);
  if (text.empty()) return Found::kUnknown;
  bool exists = false;
  const auto done = [&] {
    if (out.addresses.size() > 1) shuffle(out.addresses, random);
    return !out.addresses.empty() ? Found::kAnswer : exists ? Found::kNoData : Found::kUnknown;
  };
  const bool own = !project.empty() && std::ranges::any_of(networks, [&](const NetworkId& id) {
    const Network* const network = visible(id);
    return network != nullptr && project_has(*network, project, text);
  });
  const std::string_view scope = own ? project : std::string_view();
  const auto has_service = [&](const NetworkId& id) {
    const Network* const network = visible(id);
    const Bucket* const bucket = network == nullptr ? nullptr : network->bucket_of(text, scope);
    return bucket != nullptr && bucket->services > 0;
  };
  const bool of_service = networks.size() > 1 && std::ranges::any_of(networks, has_service);
  for (const NetworkId& id : networks) {
    const Network* const network = visible(id);
    if (network == nullptr) continue;
    network->find(text, scope, want_v4, want_v6, random, exists, out.addresses, of_service);
    if (!out.addresses.empty()) return done();
  }
  for (size_t dot = text.rfind('.'); dot != std::string_view::npos && dot > 0;
       dot = text.rfind('.', dot - 1)) {
    const std::string_view suffix = text.substr(dot + 1);
    for (const NetworkId& id : networks) {
      const Network* const network = visible(id);
      if (network == nullptr || network->key != suffix) continue;
      const std::string_view host = text.substr(0, dot);
      const std::string_view only =
          project_has(*network, project, host) ? project : std::string_view();
      network->find(host, only, want_v4, want_v6, random, exists, out.addresses);
      if (!out.addresses.empty()) return done();
    }
  }
  return done();
}

Found NameTable::reverse(std::span<const NetworkId> networks, const Ip& ip, Answer& out) const {
  out.addresses.clear();
  out.names.clear();
  bool known = false;
  for (const NetworkId& id : networks) {
    const Network* const network = visible(id);
    if (network == nullptr) continue;
    const auto owners = network->by_ip.find(ip);
    if (owners == network->by_ip.end()) continue;
    known = true;
    for (const NameEntry* entry : owners->second) {
      if (entry->name.empty() || out.names.size() == kMaxReverseNames) continue;
      const auto name = Name::from_text(entry->name + "." + network->name);
      if (name) out.names.push_back(*name);
    }
    if (!out.names.empty()) return Found::kAnswer;
  }
  return known ? Found::kNoData : Found::kUnknown;
}

std::vector<AmbiguousName> NameTable::ambiguous(std::span<const NetworkId> networks,
                                                std::string_view project) const {
  std::vector<const Network*> seen;
  for (const NetworkId& id : networks) {
    if (const Network* const network = visible(id)) seen.push_back(network);
  }
  std::set<std::string_view> shared;
  for (const Network* network : seen) {
    for (const auto& [name, bucket] : network->by_name) {
      const auto also_has = [&wanted = name, network](const Network* other) {
        return other != network && other->by_name.contains(wanted);
      };
      // tasks.NAME is ambiguous exactly if NAME is.
      if (name.starts_with("tasks.")) continue;
      if (bucket.entries.size() > 1 || std::ranges::any_of(seen, also_has)) shared.insert(name);
    }
  }
  std::vector<AmbiguousName> out;
  for (const std::string_view name : shared) {
    const auto is_own = [&](const Network* each) { return project_has(*each, project, name); };
    if (std::ranges::any_of(seen, is_own)) continue;
    AmbiguousName found{std::string(name), {}};
    for (const Network* network : seen) {
      const Bucket* const bucket = network->bucket_of(name, {});
      if (bucket == nullptr) continue;
      for (const NameEntry* entry : bucket->entries) add_owner(found.owners, *entry);
    }
    if (found.owners.size() > 1) out.push_back(std::move(found));
  }
  return out;
}

}  // namespace shoal::worker::dns
