#include "worker/assembly/policy_subscriber.h"

#include "worker/policy/policy_resolver.h"

namespace shoal::worker {

PolicySubscriber::PolicySubscriber(AssignmentFeed& assignments, PolicyResolver& resolver,
                                   KernelSync& kernel) {
  const auto on_change = [this, &resolver, &kernel](
                             const AssignmentChange& change,
                             const AssignmentFeed::Acknowledge& acknowledge) {
    if (resolver.follow(change.update)) {
      for (const auto& changed : watchers_) changed();
    }
    if (acknowledge) kernel.refresh([acknowledge](const PassResult&) { acknowledge(); });
    if (resolver.is_stale()) kernel.mark_dirty();
  };
  assignments.subscribe(AssignmentStage::kPolicies, "policies", RoundKind::kIdentities, on_change);
}

}  // namespace shoal::worker
