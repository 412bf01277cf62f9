// IdentityGuard decides what a daemon may do as its node while another host may have the same state
// directory. Gossip and raft act in the node's name without asking the leader, so they wait when
// the state was last used on other hardware, and they stop when the leader prefers another host.
// docs/protocol/sessions.md has the rules. Pure.
#pragma once

#include <optional>
#include <string>

#include "base/types/health_warning.h"
#include "base/types/result.h"
#include "model/host_claim.h"

namespace shoal::worker {

// Says where the state directory was last used.
struct StateOrigin {
  enum class Kind { kThisBoot, kEarlierBoot, kOtherHost };
  Kind kind = Kind::kThisBoot;
  std::string host_id;   // It identifies this host and boot.
  Duration probation{};  // This much of manager::kCopyProbation is left.
};

// Says what the daemon may do at present.
struct Standing {
  bool may_gossip = true;
  bool may_manage = true;  // A manager may take part in raft.
  bool accepted = false;   // A leader has given this daemon a session, and not refused it since.
  bool clone = false;      // This is final, until the daemon restarts.

  friend bool operator==(const Standing&, const Standing&) = default;
};

class IdentityGuard {
 public:
  // A clone with the original's hardware addresses looks like a reboot. After a reboot, gossip
  // therefore waits this long for the leader's answer.
  static constexpr Duration kRebootHold = std::chrono::seconds(3);
  // A restored manager may be needed to elect the leader that has to accept it. It joins raft after
  // this long if it is the only manager, or if another manager reports that there is no leader.
  static constexpr Duration kManagerHold = std::chrono::seconds(5);
  // If no other manager answers, this host is probably isolated. It still joins raft in the end,
  // because all managers may have been restored together.
  static constexpr Duration kIsolatedManagerHold = std::chrono::seconds(30);

  IdentityGuard(StateOrigin origin, bool other_managers, Instant now);

  // A manager answered that it knows no leader.
  void on_leaderless(Instant now);

  // These are the leader's answers to a registration.
  void on_checking(Instant now);
  void on_accepted(Instant now);
  void on_refused(const std::string& reason, Instant now);

  void tick(Instant now);
  Instant next_deadline() const;

  Standing standing() const;
  manager::HostClaim claim(Instant now) const;
  // Returns a warning while this daemon is refused, or is waiting to be confirmed.
  std::optional<HealthWarning> warning() const;
  bool refused() const { return refused_; }

 private:
  const std::string host_id_;
  bool unconfirmed_;
  Instant probation_until_;
  std::optional<Instant> gossip_held_until_;
  std::optional<Instant> manager_held_until_;
  bool accepted_ = false;
  bool refused_ = false;
  bool clone_ = false;
  std::string reason_;
};

}  // namespace shoal::worker
