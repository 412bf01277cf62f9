// Worker: what it writes down for the next process; see worker.h.
#include <algorithm>

#include "worker/overlay/worker.h"
#include "worker/policy/policy_resolver.h"

namespace shoal::worker {

void Worker::cache_soon() {
  if (cache_pending_) return;
  cache_pending_ = true;
  // Written whole: the more there is, the more changes one write shall cover.
  const size_t objects = catalogue_.networks().size() + catalogue_.nodes().size();
  const Duration delay = kCacheDelay * static_cast<int64_t>(1 + objects / kCachedPerDelay);
  cache_timer_->wake_at(ports_.clock.now() + delay, guarded([this] {
                          if (cache_pending_) cache_now();
                        }));
}

void Worker::cache_now() {
  cache_pending_ = false;
  if (!cluster_) return;
  uncached_networks_.clear();
  ClusterInfo cluster = *cluster_;
  cluster.gossip_seeds = seeds();
  ++cache_writes_;
  auto written =
      guarded([this, awaiting = std::exchange(awaiting_cache_, {})](const Status& saved) {
        cache_failed_ = !saved;
        for (const auto& done : awaiting) done();
        if (--cache_writes_ == 0 && !awaiting_cache_.empty()) cache_now();
      });
  Catalogue::Content content = catalogue_.content();
  policies_->add_to(content);
  ports_.disk.save_cluster(std::move(cluster), std::move(content), std::move(written));
}

void Worker::when_cached(std::function<void()> done) {
  awaiting_cache_.push_back(std::move(done));
  if (cache_writes_ == 0) cache_now();
}

// Managers may all have moved by the next start, and the others with them, but hardly all.
void Worker::remember() {
  remember_timer_->wake_at(ports_.clock.now() + kRememberInterval, guarded([this] { remember(); }));
  if (!gossip_ || !cluster_) return;
  std::vector<HostPort> live = gossip_->remembered();
  if (live.empty() || live == remembered_) return;
  remembered_ = std::move(live);
  gossip_->set_seeds(seeds());
  cache_soon();
}

std::vector<HostPort> Worker::seeds() const {
  std::vector<HostPort> all = cluster_->gossip_seeds;
  for (const HostPort& seed : remembered_) {
    if (std::find(all.begin(), all.end(), seed) == all.end()) all.push_back(seed);
  }
  if (all.size() > gossip::Gossip::kMaxSeeds) all.resize(gossip::Gossip::kMaxSeeds);
  return all;
}

}  // namespace shoal::worker
