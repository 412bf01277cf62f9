// QuorumSurvey asks the other managers what they know, while this one has no leader. Raft alone
// cannot show who is alive: a follower that has a leader ignores this manager's requests for votes.
//
// Thread rule: strand.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "base/types/lifetime.h"
#include "manager/api/leader_calls.h"
#include "manager/api/replica.h"

namespace shoal::manager {

class QuorumSurvey {
 public:
  struct Reply {
    enum class Kind { kVotes, kCannotVote, kRejectsUs };
    Kind kind = Kind::kVotes;
    uint64_t leader = 0;  // the raft ID of the peer's leader; 0: none
    Instant received;
  };

  QuorumSurvey(Clock& clock, const Replica& replica, LeaderCalls& calls)
      : clock_(clock), replica_(replica), calls_(calls) {}

  // Asks every peer, and calls `done` when each has replied or timed out.
  void ask(std::function<void()> done);
  // Does the same, unless a round is in progress.
  void refresh();

  // Returns whether a round that began at or after `since` has ended.
  bool has_asked_since(Instant since) const { return asked_ && *asked_ >= since; }
  // Returns the peer's last reply if that is recent, and nothing if the peer is unreachable.
  std::optional<Reply> reply_of(uint64_t raft_id) const;

 private:
  Clock& clock_;
  const Replica& replica_;
  LeaderCalls& calls_;
  std::map<uint64_t, Reply> replies_;
  std::optional<Instant> asked_;
  bool refreshing_ = false;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
