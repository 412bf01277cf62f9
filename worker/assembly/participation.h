// Participation decides what a node runs and offers to its peers without asking a manager. Pure.
#pragma once

#include <functional>
#include <optional>

#include "model/objects.h"
#include "worker/service/floating_ip/election.h"
#include "worker/session/identity_guard.h"

namespace shoal::worker {

struct Participation {
  Standing standing;
  bool refused = false;  // See SessionStatus.
  bool leaving = false;
  std::optional<manager::Availability> availability;  // absent until the node knows its cluster
  // It reads a file, so it is called only if the answer matters.
  std::function<bool()> is_shutting_down;

  // On a clone, the node's tasks belong to the other host.
  bool owns_tasks() const { return !standing.clone; }
  // Returns whether the other nodes should keep this one if its daemon ended now.
  bool wants_keeping(bool has_workloads) const {
    return has_workloads && standing.may_gossip && !is_shutting_down();
  }
  FloatingIpCandidacy::Will floating_ip_will() const {
    using Will = FloatingIpCandidacy::Will;
    if (leaving || refused || !standing.may_gossip || is_shutting_down()) return Will::kListen;
    if (availability == manager::Availability::kActive) return Will::kTake;
    return availability == manager::Availability::kPause ? Will::kKeep : Will::kListen;
  }
};

}  // namespace shoal::worker
