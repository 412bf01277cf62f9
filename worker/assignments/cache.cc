#include "worker/assignments/cache.h"

#include <algorithm>
#include <iterator>

#include "model/part_groups.h"
#include "worker/policy/policy_resolver.h"

namespace shoal::worker {

AssignmentCache::AssignmentCache(ClusterView& context, CacheStore& store,
                                 const PolicyResolver& policies,
                                 std::function<std::vector<HostPort>()> seeds)
    : context_(context),
      store_(store),
      policies_(policies),
      seeds_(std::move(seeds)),
      timer_(context.make_timer()) {
  context.assignments.subscribe(AssignmentStage::kCache, "cache", RoundKind::kServices,
                                std::bind_front(&AssignmentCache::on_change, this));
}

void AssignmentCache::on_change(const AssignmentChange& change,
                                const AssignmentFeed::Acknowledge& acknowledge) {
  for (const manager::Network& network : change.update.networks)
    unsaved_networks_.insert(network.id);
  if (change.update.lists_all_shared() || failed_) {
    save_soon();
  } else {
    log(entry_of(change));
  }
  if (!acknowledge) return;
  // The rounds that arrive during a write share the next one.
  awaiting_.push_back(acknowledge);
  if (writes_in_flight_ == 0) write();
}

Assignments AssignmentCache::entry_of(const AssignmentChange& change) const {
  const Assignments& update = change.update;
  const Catalogue& catalogue = context_.catalogue();
  Assignments entry{.complete = update.complete,
                    .networks = update.networks,
                    .removed_networks = update.removed_networks,
                    .nodes = update.nodes,
                    .removed_nodes = update.removed_nodes,
                    .reset_identities = update.reset_identities,
                    .removed_identities = update.removed_identities,
                    .identities = update.identities};
  // A lease may have brought a newer version than the update has.
  for (manager::Network& network : entry.networks) {
    if (const manager::Network* const held = context_.network(network.id)) network = *held;
  }
  for (const ServiceId& id : change.services) {
    if (const ServiceView* const view = catalogue.service(id)) {
      entry.services.push_back(manager::without_backends(*view));
      continue;
    }
    entry.removed_services.push_back(id);
    if (const ServiceView* const view = policies_.view_of(id))
      entry.departed_services.push_back(*view);
  }
  for (const BackendChange& each : change.backends) {
    const TaskId& task = each.either().task;
    const bool stays = each.after && !catalogue.has_ended(*each.after);
    // Only an end is stored. Gossip has to repeat any other withdrawal after a restart.
    if (change.from_gossip && stays &&
        (each.after->withdrawn || each.after->node == context_.self)) {
      continue;
    }
    BackendEdit& edit = entry.backend_edits.emplace_back(BackendEdit{each.service, task});
    if (stays) edit.backend = catalogue.withdrawn().listed(*each.after);
    if (!each.after && std::ranges::count(catalogue.former_backends(), task) != 0) {
      entry.removed_tasks.push_back(task);
    }
  }
  for (const auto& [service, task] : change.ended) entry.backend_edits.push_back({service, task});
  if (change.task_endpoints) {
    entry.removed_endpoints = update.removed_endpoints;
    std::ranges::copy_if(update.endpoints, std::back_inserter(entry.endpoints),
                         [](const manager::Endpoint& each) { return !each.task_id.empty(); });
  }
  return entry;
}

void AssignmentCache::log(Assignments entry) {
  const size_t entries =
      entry.networks.size() + entry.removed_networks.size() + entry.nodes.size() +
      entry.removed_nodes.size() + entry.services.size() + entry.removed_services.size() +
      entry.backend_edits.size() + entry.endpoints.size() + entry.removed_endpoints.size() +
      entry.reset_identities.size() + entry.identities.size() + entry.removed_identities.size();
  if (entries == 0) return;
  if (!whole_due_) unlogged_.lists.push_back(std::move(entry));
  count_entries(entries);
}

void AssignmentCache::count_entries(size_t entries) {
  log_entries_ += entries;
  const Catalogue& catalogue = context_.catalogue();
  const size_t objects = catalogue.networks().size() + catalogue.nodes().size() +
                         catalogue.services().size() + catalogue.backend_count();
  whole_due_ = whole_due_ || log_entries_ > objects + kSpareLogEntries;
  write_soon();
}

ClusterInfo AssignmentCache::cluster() const {
  ClusterInfo cluster = context_.cluster.value_or(ClusterInfo());
  cluster.gossip_seeds = seeds_();
  // The cache has no place for these.
  cluster.warnings.clear();
  cluster.encryption_waits_for.clear();
  cluster.checking_nat = false;
  return cluster;
}

void AssignmentCache::save_cluster_soon() {
  if (!context_.cluster) return;
  ClusterInfo current = cluster();
  if (current == cluster_) return;
  cluster_ = current;
  unlogged_.cluster = std::move(current);
  count_entries(1 + cluster_.managers.size());
}

void AssignmentCache::save_soon() {
  whole_due_ = true;
  write_soon();
}

void AssignmentCache::write_soon() {
  if (std::exchange(delayed_, true)) return;
  const Catalogue& catalogue = context_.catalogue();
  const size_t objects = whole_due_ ? catalogue.networks().size() + catalogue.nodes().size() : 0;
  context_.wake_after(*timer_, kDelay * static_cast<int64_t>(1 + objects / kObjectsPerDelay),
                      [this] {
                        if (delayed_) write();
                      });
}

void AssignmentCache::write() {
  if (whole_due_ || failed_) return save_now();
  delayed_ = false;
  if (!context_.cluster) return;
  if (!unlogged_.lists.empty() || unlogged_.cluster) {
    unsaved_networks_.clear();
    return store_.log_cluster_changes(std::exchange(unlogged_, {}), begin_write());
  }
  if (writes_in_flight_ != 0) return;
  for (const auto& acknowledge : std::exchange(awaiting_, {})) acknowledge();
}

void AssignmentCache::save_now() {
  delayed_ = false;
  whole_due_ = !context_.cluster;
  if (whole_due_) return;
  cluster_ = cluster();
  unsaved_networks_.clear();
  unlogged_ = {};
  log_entries_ = 0;
  Catalogue::Content content = context_.catalogue().content();
  policies_.add_to(content);
  store_.save_cluster(cluster_, std::move(content), begin_write());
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
  if (whole_due_ || delayed_) write();
}

void AssignmentCache::retry_if_failed() {
  if (failed_) save_soon();
}

void AssignmentCache::when_saved(std::function<void(bool)> done) {
  awaiting_.emplace_back([this, done = std::move(done)] { done(!failed_); });
  if (writes_in_flight_ == 0) write();
}

void AssignmentCache::mark_unsaved(const NetworkId& network) {
  unsaved_networks_.insert(network);
  log({.networks = {*context_.network(network)}});
}

void AssignmentCache::save_if_unsaved(const NetworkId& network) {
  if (unsaved_networks_.contains(network)) write();
}

}  // namespace shoal::worker
