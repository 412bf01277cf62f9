// RoleTracker compares the role that the managers want this node to have with the role in its
// certificate. It starts one change of role at a time, and retries a failed one with backoff.
//
// Thread rule: strand.
#pragma once

#include "base/ports/ports.h"
#include "base/types/backoff.h"
#include "node/membership/steps.h"

namespace shoal::node::membership {

class RoleTracker {
 public:
  // `identity` is empty during an init or a join. Each `begin_change` must be ended.
  RoleTracker(const Steps& steps, const std::optional<Identity>& identity, const Clock& clock,
              Timer& timer, std::function<void(Role)> begin_change)
      : steps_(steps),
        identity_(identity),
        clock_(clock),
        timer_(timer),
        begin_change_(std::move(begin_change)) {}

  // The managers want this role.
  void want(Role role);
  // This role is wanted until the managers report another one. No change starts before check().
  void assume(Role role) { wanted_ = role; }
  // Starts a change if one is needed and none is under way.
  void check();
  void end_change(Role role, const Status& result);
  // Ends a change that was not attempted.
  void drop_change() { changing_ = false; }
  // While this is set, a change is needed even if the certificate has the wanted role.
  void set_incomplete() { incomplete_ = true; }
  // Returns whether the node should still join raft. A demotion then ends the wait by halting the
  // manager.
  bool begin_raft_join() { return joining_raft_ = wanted_ == Role::kManager; }
  void end_raft_join() { joining_raft_ = false; }
  void on_manager_start_failed(const Error& error);
  // Raft has removed this node's manager, or the manager yields to a newer cluster.
  void on_manager_removed();
  void on_worker_started();
  void cancel_retry() { timer_.cancel(); }
  void on_leaving();
  void on_left();

  bool changing() const { return changing_; }
  bool incomplete() const { return incomplete_; }
  // Returns the cause of the last failure, or an empty text after a success.
  const std::string& error() const { return error_; }

 private:
  const Steps steps_;
  const std::optional<Identity>& identity_;
  const Clock& clock_;
  Timer& timer_;
  const std::function<void(Role)> begin_change_;
  Backoff backoff_{std::chrono::seconds(2), std::chrono::seconds(16)};
  Role wanted_ = Role::kWorker;
  bool changing_ = false;
  bool incomplete_ = false;
  bool joining_raft_ = false;
  bool removed_early_ = false;  // The manager was removed before the worker had started.
  std::string error_;
};

}  // namespace shoal::node::membership
