#include "worker/overlay/reconcile/update_reporter.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "worker/overlay/reconcile/reconcile.h"

namespace shoal::worker {

UpdateReporter::UpdateReporter(const NodeId& self, Ports ports, Clock& clock)
    : self_(self), ports_(std::move(ports)), clock_(clock) {}

void UpdateReporter::follow(const Catalogue& catalogue, const Assignments& update) {
  const std::map<NetworkId, NetworkPtr>& networks = catalogue.networks();
  std::erase_if(entries_, [&](const auto& item) {
    const auto current = networks.find(item.first);
    return update.complete || current == networks.end() || current->second != item.second.network;
  });
  if (update.complete) {
    for (const auto& [id, network] : networks) begin(network);
    return;
  }
  for (const manager::Network& changed : update.networks) {
    if (const auto current = networks.find(changed.id); current != networks.end()) {
      begin(current->second);
    }
  }
}

void UpdateReporter::begin(const NetworkPtr& network) {
  if (!network->update.is_running()) return;
  const auto [place, added] = entries_.try_emplace(network->id);
  if (!added) return;
  place->second.network = network;
  place->second.timer = ports_.make_timer();
  attempt(place->second);
}

void UpdateReporter::attempt(Entry& entry) {
  if (!ports_.can_apply(entry.network->id)) return retry(entry, &UpdateReporter::attempt);
  const auto on_applied = [this, &entry](const Status& applied) {
    if (applied.ok()) return check(entry);
    report(entry, applied, {});
    retry(entry, &UpdateReporter::attempt);
  };
  ports_.persist(entry.lifetime.guard([this, &entry, on_applied](const Status& saved) {
    if (!saved.ok()) return on_applied(saved);
    ports_.apply(entry.network->id, entry.lifetime.guard(on_applied));
  }));
}

void UpdateReporter::check(Entry& entry) {
  const manager::NetworkUpdate& update = entry.network->update;
  if (update.stage != manager::NetworkUpdate::Stage::kCheck) return report(entry, ok_status(), {});
  const std::optional<Nodes> peers = ports_.peers(entry.network->id);
  if (!peers) return retry(entry, &UpdateReporter::check);
  Nodes open;
  auto peer = peers->upper_bound(self_);
  for (size_t left = std::min(peers->size(), kMaxCheckedPeers); left > 0; --left, ++peer) {
    if (peer == peers->end()) peer = peers->begin();
    if (!entry.answered.contains(*peer)) open.insert(*peer);
  }
  if (open.empty()) return report(entry, ok_status(), {});
  ports_.probe(path_transport(update.to), open,
               entry.lifetime.guard([this, &entry, open](const Nodes& answered) {
                 entry.answered.insert(answered.begin(), answered.end());
                 report(entry, ok_status(), open);
                 // The next attempt also finds a failure that has occurred on this host since.
                 if (!std::ranges::includes(answered, open)) retry(entry, &UpdateReporter::attempt);
               }));
}

void UpdateReporter::report(Entry& entry, const Status& applied, const Nodes& checked) {
  manager::NetworkProgress progress{.network = entry.network->id,
                                    .version = entry.network->version};
  if (!applied.ok()) progress.problem = applied.error().message;
  std::ranges::set_difference(checked, entry.answered, std::back_inserter(progress.unreachable));
  if (entry.sent == progress) return;
  entry.sent = progress;
  ports_.send(progress);
}

void UpdateReporter::retry(Entry& entry, void (UpdateReporter::*step)(Entry&)) {
  entry.timer->wake_at(clock_.now() + kRetryDelay,
                       entry.lifetime.guard([this, &entry, step] { (this->*step)(entry); }));
}

}  // namespace shoal::worker
