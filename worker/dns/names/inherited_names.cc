#include "worker/dns/names/inherited_names.h"

#include <algorithm>

namespace shoal::worker::dns {

InheritedNames::InheritedNames(std::vector<NameChange> contents) {
  for (NameChange& change : contents) {
    if (const auto* const entry = std::get_if<NameEntry>(&change)) {
      if (!entry->name.empty()) by_name_.emplace(entry->network, entry->name, entry->key);
      for (const Ip& ip : entry->ips) {
        if (entry->service.empty()) by_ip_.emplace(entry->network, ip, entry->key);
      }
      entries_[entry->network].insert_or_assign(entry->key, *entry);
    } else if (const auto* const reserved = std::get_if<ReservedNames>(&change)) {
      reservations_.insert_or_assign({reserved->project, reserved->holder}, *reserved);
    }
  }
}

void InheritedNames::follow(const NameChange& change, std::vector<NameChange>& removals) {
  // The new daemon edits only its own entries.
  if (std::holds_alternative<EditedAddresses>(change)) return;
  if (const auto* const reserved = std::get_if<ReservedNames>(&change)) {
    reservations_.erase({reserved->project, reserved->holder});
  } else if (const auto* const all = std::get_if<RemovedNames>(&change)) {
    entries_.erase(all->network);
  } else if (const auto* const one = std::get_if<RemovedName>(&change)) {
    if (entries_.contains(one->network)) entries_.at(one->network).erase(one->key);
  } else if (const auto& entry = std::get<NameEntry>(change); entries_.contains(entry.network)) {
    std::map<std::string, NameEntry>& inherited = entries_.at(entry.network);
    inherited.erase(entry.key);
    for (auto at = by_name_.lower_bound({entry.network, entry.name, ""}); at != by_name_.end();
         ++at) {
      const auto& [network, name, key] = *at;
      if (network != entry.network || name != entry.name) break;
      const auto old = inherited.find(key);
      if (old == inherited.end() || old->second.service != entry.service) continue;
      if (is_per_host(old->second) && is_per_host(entry) &&
          owner_tag_of(old->second) != owner_tag_of(entry)) {
        continue;
      }
      removals.emplace_back(RemovedName{network, key});
      inherited.erase(old);
    }
    if (!entry.service.empty()) return;
    for (const Ip& ip : entry.ips) {
      for (auto at = by_ip_.lower_bound({entry.network, ip, ""}); at != by_ip_.end(); ++at) {
        const auto& [network, address, key] = *at;
        if (network != entry.network || address != ip) break;
        if (inherited.erase(key) != 0) removals.emplace_back(RemovedName{network, key});
      }
    }
  }
}

std::vector<NameChange> InheritedNames::contents() const {
  std::vector<NameChange> out;
  for (const auto& [network, entries] : entries_) {
    for (const auto& [key, entry] : entries) out.emplace_back(entry);
  }
  for (const auto& [key, reserved] : reservations_) out.emplace_back(reserved);
  return out;
}

std::vector<NameChange> InheritedNames::take_removals(const std::set<NodeId>& awaited) {
  std::vector<NameChange> out;
  if (!awaited.empty()) {
    const std::string prefix = owner_tag(NodeId());
    const auto is_other_owner = [&](const std::string& alias) {
      return alias.starts_with(prefix) && !awaited.contains(NodeId(alias.substr(prefix.size())));
    };
    for (auto& [network, entries] : entries_) {
      std::erase_if(entries, [&](const auto& item) {
        if (std::ranges::none_of(item.second.aliases, is_other_owner)) return false;
        out.emplace_back(RemovedName{item.second.network, item.first});
        return true;
      });
    }
    return out;
  }
  for (const auto& [network, entries] : entries_) {
    for (const auto& [key, entry] : entries) out.emplace_back(RemovedName{network, key});
  }
  for (const auto& [key, reserved] : reservations_) {
    out.emplace_back(ReservedNames{key.first, key.second, {}});
  }
  *this = {};
  return out;
}

}  // namespace shoal::worker::dns
