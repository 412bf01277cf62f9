// PolicySubscriber feeds the assignments to the PolicyResolver, and acknowledges a round of
// identities once the kernel enforces it.
//
// The acknowledgement does not wait for the cache, because the next process leaves the kernel's
// rules alone until it has heard from a leader. The strand owns it.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "worker/assignments/feed.h"
#include "worker/overlay/kernel_sync.h"

namespace shoal::worker {

class PolicyResolver;

class PolicySubscriber {
 public:
  PolicySubscriber(AssignmentFeed& assignments, PolicyResolver& resolver, KernelSync& kernel);

  // Calls `changed` when PolicyResolver::follow() reports a change, before any task of that update
  // starts. The callback must stay valid until stop().
  void watch(std::function<void()> changed) { watchers_.push_back(std::move(changed)); }
  void stop() { watchers_.clear(); }

 private:
  std::vector<std::function<void()>> watchers_;
};

}  // namespace shoal::worker
