// LocalManager decides when the manager of a node with a manager's certificate runs. The manager
// stays closed for one of three reasons:
//   locked  It waits for the cluster's unlock key, which opens its state or proves its role.
//   held    This host may be a clone. Two hosts with one raft ID could vote twice.
//   moving  The node's address has changed, and the manager could not reopen there yet.
//
// Thread rule: lifecycle thread. The strand may call locked().
#pragma once

#include "node/membership/role_tracker.h"

namespace shoal::node::membership {

class LocalManager {
 public:
  LocalManager(const Steps& steps, RoleTracker& roles, const Clock& clock)
      : steps_(steps), roles_(roles), clock_(clock) {}

  bool locked() const { return locked_; }
  // Returns whether the manager is open, but has lost its state or has not joined raft yet.
  bool lacks_state() const;

  // Starts the manager when the daemon starts, unless the manager is locked or held.
  Status start(const Identity& identity);
  // Calls `on_open`, which may change `identity`, before raft resumes. Without state, the caller
  // must have checked the key.
  Status unlock(const Identity& identity, const std::string& key,
                const std::function<void()>& on_open);
  // Returns the key with which a manager without state was unlocked.
  const std::optional<std::string>& given_key() const { return given_key_; }
  // Closes or starts the manager, as the check for a cloned host demands.
  void set_held(const Identity& identity, bool held);
  // Starts a held manager without waiting any longer, unless this host was refused as a clone.
  Status release(const Identity& identity);
  // Closes the manager of a demoted node, and removes its state.
  Status resign();
  // Opens the manager unless it is open, held or locked. A failed resign() is completed first,
  // because raft has removed the member that the old state belongs to.
  Status open_for_promotion(const Identity& identity);
  // A manager that was demoted and promoted again while it was away never reads of its removal in
  // the raft log. This call then resigns, so that the node joins raft as a new member. That needs
  // no unlock key.
  void follow_missed_demotion();
  // Closes the manager, so that follow_move() reopens it at the node's new address.
  void begin_move();
  void follow_move(const Identity& identity);
  // Closes the manager of a node that leaves its cluster.
  void reset();

 private:
  Status open(const Identity& identity, const std::string& key);
  Status resume(const Identity& identity);
  Status reopen(const Identity& identity, const std::string& key);
  bool is_outside_raft() const;
  void check_raft_address(const Identity& identity);
  void set_locked(bool locked);

  const Steps steps_;
  RoleTracker& roles_;
  const Clock& clock_;
  bool locked_ = false;
  bool held_ = false;
  std::optional<std::string> given_key_;
  std::optional<std::string> move_key_;  // It is set during a move, and empty without autolock.
  Instant move_retry_at_;
  Backoff move_backoff_{std::chrono::seconds(1), std::chrono::seconds(30)};
  std::optional<Instant> stale_since_;  // Raft has had another address since then.
  std::optional<Instant> outside_raft_since_;
  bool resigning_ = false;  // resign() has closed the manager, and then failed.
};

}  // namespace shoal::node::membership
