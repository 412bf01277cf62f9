#include "worker/assignments/cache.h"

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
  for (const manager::Network& network : change.update.networks) mark_unsaved(network.id);
  if (acknowledge) {
    // The rounds that arrive during a write share the next one.
    awaiting_.push_back(acknowledge);
    if (writes_in_flight_ == 0) save_now();
  }
  if (change.shared_objects || change.task_endpoints || failed_) save_soon();
}

void AssignmentCache::save_soon() {
  if (std::exchange(delayed_, true)) return;
  const Catalogue& catalogue = context_.catalogue();
  const size_t objects = catalogue.networks().size() + catalogue.nodes().size();
  context_.wake_after(*timer_, kDelay * static_cast<int64_t>(1 + objects / kObjectsPerDelay),
                      [this] { flush(); });
}

void AssignmentCache::save_now() {
  delayed_ = false;
  if (!context_.cluster) return;
  ClusterInfo cluster = *context_.cluster;
  cluster.gossip_seeds = seeds_();
  unsaved_networks_.clear();
  ++writes_in_flight_;
  auto written = [this, awaiting = std::exchange(awaiting_, {})](const Status& saved) {
    failed_ = !saved;
    for (const auto& acknowledge : awaiting) acknowledge();
    if (--writes_in_flight_ == 0 && !awaiting_.empty()) save_now();
  };
  Catalogue::Content content = context_.catalogue().content();
  policies_.add_to(content);
  context_.ports.disk.save_cluster(std::move(cluster), std::move(content),
                                   context_.lifetime.guard(std::move(written)));
}

void AssignmentCache::flush() {
  if (delayed_) save_now();
}

void AssignmentCache::retry_if_failed() {
  if (failed_) save_soon();
}

void AssignmentCache::save_if_unsaved(const NetworkId& network) {
  if (unsaved_networks_.contains(network)) save_now();
}

}  // namespace shoal::worker
