#include "node/membership/role_tracker.h"

namespace shoal::node::membership {

void RoleTracker::want(Role role) {
  wanted_ = role;
  if (joining_raft_ && role == Role::kWorker) steps_.manager.halt();
  check();
}

void RoleTracker::check() {
  if (!identity_ || changing_ || (identity_->role == wanted_ && !incomplete_)) return;
  changing_ = true;
  begin_change_(wanted_);
}

void RoleTracker::end_change(Role role, const Status& result) {
  changing_ = false;
  error_ = result ? std::string() : result.error().message;
  // A change can fail after the certificate already has the new role, and must then be retried.
  incomplete_ = !result;
  if (result || wanted_ != role) {
    backoff_.reset();
    check();
  } else {
    timer_.wake_at(clock_.now() + backoff_.next(), [this] { check(); });
  }
}

void RoleTracker::on_manager_start_failed(const Error& error) {
  error_ = "cannot start the manager: " + error.message;
  incomplete_ = false;
}

void RoleTracker::on_manager_removed() {
  removed_early_ = !steps_.worker.running();
  if (removed_early_) return;
  steps_.warn("this manager was removed from the raft cluster");
  steps_.worker.follow_successor();
  want(Role::kWorker);
}

void RoleTracker::on_worker_started() {
  if (removed_early_) on_manager_removed();
}

void RoleTracker::on_leaving() {
  cancel_retry();
  changing_ = false;
}

void RoleTracker::on_left() {
  incomplete_ = removed_early_ = false;
  error_.clear();
}

}  // namespace shoal::node::membership
