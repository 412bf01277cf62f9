#include "worker/assignments/cache.h"

#include <algorithm>
#include <iterator>

#include "worker/policy/policy_resolver.h"

namespace shoal::worker {

AssignmentCache::AssignmentCache(WorkerContext& context, const PolicyResolver& policies,
                                 std::function<std::vector<HostPort>()> seeds)
    : context_(context),
      policies_(policies),
      seeds_(std::move(seeds)),
      timer_(context.ports.make_timer()) {
  context.assignments.subscribe(AssignmentStage::kCache, "cache", RoundKind::kServices,
                                std::bind_front(&AssignmentCache::on_change, this));
}

void AssignmentCache::on_change(const AssignmentChange& change,
                                const AssignmentFeed::Acknowledge& acknowledge) {
  if (change.from_gossip) return;
  for (const manager::Network& network : change.update.networks) mark_unsaved(network.id);
  if (change.shared_objects || !change.update.reset_identities.empty() || failed_) {
    save_soon();
  } else {
    log(change);
  }
  if (!acknowledge) return;
  // The rounds that arrive during a write share the next one.
  awaiting_.push_back(acknowledge);
  if (writes_in_flight_ == 0) write();
}

void AssignmentCache::log(const AssignmentChange& change) {
  Assignments entry{.removed_identities = change.update.removed_identities,
                    .identities = change.update.identities};
  for (const BackendChange& each : change.backends) {
    entry.backend_edits.push_back({each.service, each.either().task, each.after});
    if (each.after && each.after->withdrawn) {
      entry.backend_edits.back().backend = context_.catalogue().withdrawn().listed(*each.after);
    }
  }
  if (change.task_endpoints) {
    entry.removed_endpoints = change.update.removed_endpoints;
    std::ranges::copy_if(change.update.endpoints, std::back_inserter(entry.endpoints),
                         [](const manager::Endpoint& each) { return !each.task_id.empty(); });
  }
  const size_t entries = entry.backend_edits.size() + entry.endpoints.size() +
                         entry.removed_endpoints.size() + entry.identities.size() +
                         entry.removed_identities.size();
  if (entries == 0) return;
  log_entries_ += entries;
  const Catalogue& catalogue = context_.catalogue();
  const size_t objects = catalogue.networks().size() + catalogue.nodes().size() +
                         catalogue.services().size() + catalogue.backend_count();
  if (whole_due_ || log_entries_ > objects + kSpareLogEntries) return save_soon();
  unlogged_.push_back(std::move(entry));
  write_soon();
}

void AssignmentCache::save_soon() {
  whole_due_ = true;
  write_soon();
}

void AssignmentCache::write_soon() {
  if (std::exchange(delayed_, true)) return;
  const Catalogue& catalogue = context_.catalogue();
  const size_t objects = catalogue.networks().size() + catalogue.nodes().size();
  context_.wake_after(*timer_, kDelay * static_cast<int64_t>(1 + objects / kObjectsPerDelay),
                      [this] {
                        if (delayed_) write();
                      });
}

void AssignmentCache::write() {
  if (whole_due_ || failed_) return save_now();
  delayed_ = false;
  if (!context_.cluster) return;
  if (!unlogged_.empty()) {
    return context_.ports.disk.log_cluster_changes(std::exchange(unlogged_, {}), begin_write());
  }
  if (writes_in_flight_ != 0) return;
  for (const auto& acknowledge : std::exchange(awaiting_, {})) acknowledge();
}

void AssignmentCache::save_now() {
  delayed_ = false;
  whole_due_ = !context_.cluster;
  if (whole_due_) return;
  ClusterInfo cluster = *context_.cluster;
  cluster.gossip_seeds = seeds_();
  unsaved_networks_.clear();
  unlogged_.clear();
  log_entries_ = 0;
  Catalogue::Content content = context_.catalogue().content();
  policies_.add_to(content);
  context_.ports.disk.save_cluster(std::move(cluster), std::move(content), begin_write());
}

std::function<void(Status)> AssignmentCache::begin_write() {
  ++writes_in_flight_;
  auto written = [this, awaiting = std::exchange(awaiting_, {})](const Status& saved) {
    failed_ = !saved;
    for (const auto& acknowledge : awaiting) acknowledge();
    if (--writes_in_flight_ == 0 && !awaiting_.empty()) write();
  };
  return context_.lifetime.guard(std::move(written));
}

void AssignmentCache::flush() {
  if (whole_due_ || log_entries_ != 0) save_now();
}

void AssignmentCache::retry_if_failed() {
  if (failed_) save_soon();
}

void AssignmentCache::save_if_unsaved(const NetworkId& network) {
  if (unsaved_networks_.contains(network)) save_now();
}

}  // namespace shoal::worker
