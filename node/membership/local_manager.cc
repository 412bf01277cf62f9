#include "node/membership/local_manager.h"

#include <utility>

namespace shoal::node::membership {
namespace {

// After a move, an election and the leader's housekeeping take a few seconds.
constexpr Duration kRaftAddressTimeout = std::chrono::seconds(20);
// A manager that has just joined raft gets this long to receive the state or the leader's report.
constexpr Duration kOutsideRaftTimeout = std::chrono::seconds(10);

}  // namespace

bool LocalManager::lacks_state() const {
  return steps_.manager.is_open() && !steps_.disk.has(File::kManagerState);
}

Status LocalManager::start(const Identity& identity) {
  // A locked manager stays out of raft anyway, until an operator unlocks it.
  held_ = steps_.disk.is_from_other_host() && !steps_.disk.has(File::kManagerLock);
  return held_ ? ok_status() : resume(identity);
}

Status LocalManager::open(const Identity& identity, const std::string& key) {
  SHOAL_TRY(steps_.manager.open(identity, key));
  resigning_ = false;
  return ok_status();
}

Status LocalManager::resume(const Identity& identity) {
  const bool has_state = steps_.disk.has(File::kManagerState);
  // Raft or the certificate is still missing. A locked manager without state also keeps trying,
  // because a new promotion or the end of autolock replaces the key.
  const bool locked =
      has_state ? steps_.disk.has(File::kManagerLock) : !identity.has_manager_certificate();
  if (!has_state || (!locked && !identity.has_manager_certificate())) {
    steps_.daemon.on_strand([this] { roles_.set_incomplete(); });
  }
  if (locked) {
    set_locked(true);
    steps_.warn("{}; containers and networks keep working", {steps_.daemon.locked_error().message});
    return ok_status();
  }
  SHOAL_TRY(open(identity, ""));
  return has_state ? steps_.manager.resume() : ok_status();
}

Status LocalManager::unlock(const Identity& identity, const std::string& key,
                            const std::function<void()>& on_open) {
  const bool has_state = steps_.disk.has(File::kManagerState);
  Status opened = open(identity, key);
  if (opened) on_open();
  if (opened && has_state) opened = steps_.manager.resume();
  if (!opened) {
    steps_.manager.close();
    return opened;
  }
  set_locked(false);
  if (!has_state && !key.empty()) given_key_ = key;
  steps_.info("unlocked this manager");
  steps_.daemon.on_strand([&] {
    if (!has_state || !identity.has_manager_certificate()) roles_.set_incomplete();
    roles_.check();
  });
  return ok_status();
}

void LocalManager::set_held(const Identity& identity, bool held) {
  if (std::exchange(held_, held) == held) return;
  if (held) {
    move_key_.reset();
    steps_.manager.close();
    return set_locked(false);
  }
  // The node may have been demoted while it was held.
  if (steps_.manager.is_open() || !identity.is_manager()) return;
  const Status resumed = resume(identity);
  if (!resumed) steps_.manager.close();
  steps_.daemon.on_strand([&] {
    if (!resumed) roles_.on_manager_start_failed(resumed.error());
    steps_.worker.reconnect_soon();
    roles_.check();
  });
}

Status LocalManager::release(const Identity& identity) {
  if (!held_ || !identity.is_manager()) return ok_status();
  if (const auto refusal = steps_.worker.session().refused_as_clone) return *refusal;
  held_ = false;
  return resume(identity);
}

// The node does not ask to leave raft. The managers removed it before they reported the demotion,
// and a late request could undo a promotion that followed.
Status LocalManager::resign() {
  const bool was_open = steps_.manager.is_open();
  // Only a demotion within its own generation proves that other managers hold the same state.
  bool replicated = false;
  if (was_open) {
    steps_.info("this node was demoted; removing its copy of the cluster state");
    steps_.daemon.on_strand([&] {
      const ManagerView view = steps_.manager.view();
      replicated =
          !view.has_successor && view.generation == steps_.worker.session().confirmed_generation;
    });
  }
  steps_.manager.close();
  resigning_ = true;
  // A manager that is held, or that an earlier attempt has closed, still has its state.
  const bool has_state = steps_.disk.has(File::kManagerState);
  if (was_open || locked_ || has_state) {
    if (has_state && !replicated) {
      SHOAL_TRY(steps_.disk.move_manager_state_aside(DiskSteps::Aside::kYielded));
    }
    SHOAL_TRY(steps_.disk.remove_manager_state());
    // The certificate is still a manager's. If the node is promoted again, it must rejoin raft.
    steps_.daemon.on_strand([this] { roles_.set_incomplete(); });
  }
  if (locked_) set_locked(false);
  given_key_.reset();
  resigning_ = false;
  return ok_status();
}

Status LocalManager::open_for_promotion(const Identity& identity) {
  if (steps_.manager.is_open()) return ok_status();
  if (resigning_) SHOAL_TRY(resign());
  if (held_) return unavailable("the check for a cloned host has not cleared this node yet");
  if (locked_ && steps_.disk.has(File::kManagerState)) return steps_.daemon.locked_error();
  if (locked_) set_locked(false);
  return reopen(identity, move_key_.value_or(""));
}

// Only a report that is newer than this manager's own state counts.
bool LocalManager::is_outside_raft() const {
  const SessionView session = steps_.worker.session();
  if (!session.outside_raft_at || lacks_state()) return false;
  const ManagerView view = steps_.manager.view();
  const bool same_generation = !view.generation || view.generation == session.confirmed_generation;
  return same_generation && !view.has_successor && *session.outside_raft_at > view.node_version;
}

void LocalManager::follow_missed_demotion() {
  const bool locked_outside = locked_ && steps_.worker.session().outside_raft_at;
  const bool outside = steps_.manager.is_open() ? is_outside_raft() : resigning_ || locked_outside;
  if (!outside) return outside_raft_since_.reset();
  if (!outside_raft_since_) outside_raft_since_ = clock_.now();
  if (clock_.now() - *outside_raft_since_ < kOutsideRaftTimeout) return;
  outside_raft_since_.reset();
  const Status resigned = resign();
  steps_.error_if_failed(resigned, "cannot change this node's raft membership, retrying");
  if (!resigned) return;
  steps_.daemon.on_strand([this] {
    roles_.set_incomplete();
    roles_.check();
  });
}

// Reopening the manager rebinds the cluster port and replaces every connection of the old address.
// The other managers learn the new address from the new raft links.
void LocalManager::begin_move() {
  move_key_ = steps_.manager.halt();
  steps_.manager.close();
  move_retry_at_ = clock_.now();
  move_backoff_.reset();
}

Status LocalManager::reopen(const Identity& identity, const std::string& key) {
  SHOAL_TRY(open(identity, key));
  if (lacks_state()) return ok_status();
  Status resumed = steps_.manager.resume();
  if (!resumed) steps_.manager.close();
  return resumed;
}

void LocalManager::follow_move(const Identity& identity) {
  if (steps_.manager.is_open() || !identity.is_manager()) move_key_.reset();
  if (move_key_) {
    if (clock_.now() < move_retry_at_) return;
    if (const Status opened = reopen(identity, *move_key_); !opened) {
      move_retry_at_ = clock_.now() + move_backoff_.next();
      return steps_.daemon.set_move_warning(HealthWarning{
          Code::kManagerMoveFailed,
          "cannot restart the manager at its new address (" + opened.error().message + ")",
          "correct this, and shoald retries by itself"});
    }
    move_key_.reset();
    steps_.worker.reconnect_soon();
  }
  check_raft_address(identity);
}

void LocalManager::check_raft_address(const Identity& identity) {
  const std::optional<HostPort> configured =
      steps_.manager.is_open() ? steps_.manager.view().raft_address : std::nullopt;
  if (!configured || *configured == identity.advertise) {
    stale_since_.reset();
    return steps_.daemon.set_move_warning(std::nullopt);
  }
  if (!stale_since_) stale_since_ = clock_.now();
  if (clock_.now() - *stale_since_ < kRaftAddressTimeout) {
    return steps_.daemon.set_move_warning(std::nullopt);
  }
  steps_.daemon.set_move_warning(HealthWarning{
      Code::kManagerAddressStale,
      "this manager moved to " + identity.advertise.str() + ", but its raft address is still " +
          configured->str(),
      "check that the other managers can reach the new address; "
      "if all managers moved at the same time, run `shoal init --force-new-cluster` on one"});
}

void LocalManager::reset() {
  steps_.manager.close();
  set_locked(false);
  held_ = resigning_ = false;
  given_key_.reset();
  move_key_.reset();
  steps_.daemon.set_move_warning(std::nullopt);
}

void LocalManager::set_locked(bool locked) {
  steps_.daemon.on_strand([&] { locked_ = locked; });
}

}  // namespace shoal::node::membership
