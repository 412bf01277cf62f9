#include "worker/service/backends.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace shoal::worker {
namespace {

Reachability rank_of(const ServiceView& service, const NodeId& node, const NetworkId& network,
                     const std::set<NodeId>& missing, const PeerReach& reach, bool clients_cache) {
  if (missing.contains(node)) return Reachability::kUnreachable;
  const Reachability rank = reach.of(node, network);
  const bool awaits_proof = !clients_cache && !service.client_affinity;
  return rank == Reachability::kUnproven && !awaits_proof ? Reachability::kReachable : rank;
}

}  // namespace

bool has_reachable_backend(const ServiceView& service, const std::set<NodeId>& missing) {
  return std::ranges::any_of(service.backends, [&missing](const ServiceView::Backend& backend) {
    return !backend.withdrawn && !missing.contains(backend.node);
  });
}

BackendAddresses select_backends(const ServiceView& service, const NetworkId& network,
                                 const std::set<NodeId>& missing, const PeerReach& reach,
                                 std::span<const Ip> in_use, bool clients_cache) {
  std::vector<std::pair<const ServiceView::Backend*, Reachability>> ranked;
  Reachability best = Reachability::kUnreachable;
  for (const ServiceView::Backend& backend : service.backends) {
    if (!backend.addresses.contains(network)) continue;
    const Reachability rank =
        rank_of(service, backend.node, network, missing, reach, clients_cache);
    ranked.emplace_back(&backend, rank);
    best = std::min(best, rank);
  }
  std::optional<std::set<Ip>> used;
  const auto is_used = [&](const Ip& ip) {
    if (!used) used.emplace(in_use.begin(), in_use.end());
    return used->contains(ip);
  };
  BackendAddresses out;
  for (const auto& [backend, rank] : ranked) {
    for (const Ip& ip : backend->addresses.at(network)) {
      if (rank != best && rank == Reachability::kUnreachable) {
        out.missing.push_back(ip);
      } else if (rank == best || is_used(ip)) {
        out.usable.push_back(ip);
        out.weighted.insert(out.weighted.end(), backend->weight, ip);
      }
    }
  }
  return out;
}

void BackendSelection::put(const ServiceView& service, const ServiceView::Backend& backend,
                           const NetworkId& network, const std::set<NodeId>& missing,
                           const PeerReach& reach, bool clients_cache) {
  const auto addresses = backend.addresses.find(network);
  if (addresses == backend.addresses.end()) return erase(backend.task);
  Selected now{backend.node, addresses->second, backend.weight};
  const auto [at, is_new] = entries_.try_emplace(backend.task);
  Entry& entry = at->second;
  if (!is_new) unlink(*at);
  if (entry.used && entry.backend != now) {
    // take() adds it again if it stays in use.
    removed_.push_back(entry.backend);
    entry.used = false;
    if (entry.backend.addresses == now.addresses) kept_.insert(backend.task);
  }
  entry.backend = std::move(now);
  entry.rank = rank_of(service, backend.node, network, missing, reach, clients_cache);
  link(*at);
}

void BackendSelection::erase(const TaskId& task) {
  const auto at = entries_.find(task);
  if (at == entries_.end()) return;
  unlink(*at);
  if (at->second.used) removed_.push_back(std::move(at->second.backend));
  kept_.erase(task);
  entries_.erase(at);
}

void BackendSelection::link(const Entries::value_type& entry) {
  const auto rank = static_cast<size_t>(entry.second.rank);
  ++ranked_[rank];
  if (!entry.second.used) {
    unused_[rank].insert(entry.first);
  } else if (entry.second.rank == Reachability::kUnreachable) {
    used_unreachable_.insert(entry.first);
  }
}

void BackendSelection::unlink(const Entries::value_type& entry) {
  const auto rank = static_cast<size_t>(entry.second.rank);
  --ranked_[rank];
  unused_[rank].erase(entry.first);
  used_unreachable_.erase(entry.first);
}

BackendSelection::Change BackendSelection::take() {
  Change change{std::exchange(removed_, {}), {}, {}};
  size_t best = 0;
  while (best + 1 < kRanks && ranked_[best] == 0) ++best;
  const bool panics = best + 1 == kRanks;
  const auto set_used = [&](Entries::value_type& entry, bool used) {
    unlink(entry);
    entry.second.used = used;
    link(entry);
    (used ? change.added : change.removed).push_back(entry.second.backend);
  };
  const auto note_missing = [&change](const Entry& entry) {
    const std::vector<Ip>& addresses = entry.backend.addresses;
    change.missing.insert(change.missing.end(), addresses.begin(), addresses.end());
  };
  for (const TaskId& task : std::exchange(kept_, {})) {
    auto& entry = *entries_.find(task);
    if (entry.second.rank != Reachability::kUnreachable) {
      set_used(entry, true);
    } else if (!panics) {
      note_missing(entry.second);
    }
  }
  while (!unused_[best].empty()) set_used(*entries_.find(*unused_[best].begin()), true);
  while (!panics && !used_unreachable_.empty()) {
    auto& entry = *entries_.find(*used_unreachable_.begin());
    set_used(entry, false);
    note_missing(entry.second);
  }
  return change;
}

std::vector<BackendSelection::Selected> BackendSelection::selected() const {
  std::vector<Selected> out;
  for (const auto& [task, entry] : entries_) {
    if (entry.used) out.push_back(entry.backend);
  }
  return out;
}

std::vector<Ip> BackendSelection::missing() const {
  std::vector<Ip> out;
  for (const TaskId& task : unused_.back()) {
    const std::vector<Ip>& addresses = entries_.at(task).backend.addresses;
    out.insert(out.end(), addresses.begin(), addresses.end());
  }
  return out;
}

}  // namespace shoal::worker
