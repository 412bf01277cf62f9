// Recovery is a follower's view of whether it has lost acknowledged state, as it does when it
// restarts from an older copy of its files. Such a member may also have forgotten votes, so it
// neither votes nor counts toward a quorum until the loss can no longer matter.
//
// Each heartbeat names the last entry that the follower acknowledged to this leader. A correct
// follower holds that entry for the rest of the term, so a delayed heartbeat proves nothing false.
// A follower that lacks the entry asks for a barrier, which is an empty entry that the leader
// appends afterwards. The recovery ends when the other voters have committed the barrier and the
// follower holds it too. docs/protocol/raft.md has the safety argument.
#pragma once

#include "raft/log/log.h"

namespace shoal::raft {

class Recovery {
 public:
  explicit Recovery(RaftId stored_vote)
      : active_(stored_vote == kAbstain || stored_vote == kForked),
        forked_(stored_vote == kForked) {}

  // Returns the value to store as the member's vote.
  RaftId stored_vote(RaftId vote) const;
  bool active() const { return active_; }
  // The leader's log contradicts an entry that is committed here. Only a new member can fix that.
  bool diverged() const { return diverged_ || forked_; }

  void on_new_term();
  // The member led as the only voter, but the group has another leader. Its entries may have the
  // same indexes and terms as different entries of the group, so its log can never be trusted.
  void on_fork() { active_ = forked_ = true; }
  // Returns whether the response must ask the leader for a new barrier.
  bool on_heartbeat(const Message& heartbeat, const Log& log);
  // Returns false if the append or snapshot contradicts a committed entry, and must be dropped.
  bool admit(const Message& message, const Log& log);
  // The log now continues the leader's log.
  void on_accepted() { diverged_ = false; }

 private:
  bool active_;
  bool forked_;
  bool diverged_ = false;
  // The rest is valid for one term.
  Index min_barrier_ = 0;       // An earlier barrier may predate the loss. 0: none was requested.
  Index finished_barrier_ = 0;  // This barrier ended the last recovery.
};

}  // namespace shoal::raft
