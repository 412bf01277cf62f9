// Participation decides what a node runs and offers to its peers without asking a manager. Pure.
#pragma once

#include <functional>
#include <optional>

#include "model/objects.h"
#include "worker/overlay/lease_trust.h"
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

// Says whether a host may withdraw the tasks of its node (model/withdrawal.h).
enum class Authority : uint8_t { kNone, kUnconfirmed, kConfirmed };

// A clone with the original's hardware addresses looks like a reboot, and its tasks look ended. But
// while the original runs, the clone cannot have the address that the node last registered.
inline Authority authority_of(StateOrigin::Kind origin, bool has_registered_address) {
  if (origin == StateOrigin::Kind::kThisBoot) return Authority::kConfirmed;
  const bool rebooted = origin == StateOrigin::Kind::kEarlierBoot && has_registered_address;
  return rebooted ? Authority::kUnconfirmed : Authority::kNone;
}

// Returns whether the host may be a clone, which only a leader can rule out.
inline bool may_be_clone(const Standing& standing, Authority at_start) {
  return !standing.accepted && (!standing.may_gossip || at_start == Authority::kNone);
}

// A host that has rebooted with its registered address is trusted as soon as it may gossip.
inline LeaseTrust lease_trust(const Participation& node, Authority at_start, bool removed) {
  if (removed || node.leaving) return LeaseTrust::kRemoved;
  const bool trusted = !node.refused && !may_be_clone(node.standing, at_start);
  return trusted ? LeaseTrust::kTrusted : LeaseTrust::kUnconfirmed;
}

}  // namespace shoal::worker
