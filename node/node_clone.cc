// Starts and stops this node's manager as the check for a cloned host allows; see node.h and
// worker/session/identity_guard.h.
#include "base/runtime/log.h"
#include "manager/security/data_key.h"
#include "node/identity/host_record.h"
#include "node/node.h"

namespace shoal::node {

Status Node::resume_manager(const Identity& identity) {
  const bool has_state = manager::Manager::has_state(paths_.manager_dir());
  if (has_state && manager::Manager::is_locked(paths_.manager_dir())) {
    set_locked(true);
    log::warn("node", "{}; containers and networks keep working", manager::locked_error().message);
    return ok_status();
  }
  SHOAL_TRY(open_manager(identity));
  if (has_state) return manager_part_->resume();
  // Stopped between its certificate and its membership.
  strand_.call([this] { raft_join_pending_ = true; });
  return ok_status();
}

// Two hosts with one raft ID could vote twice, so a copy stays out of raft at first. A locked
// manager stays out anyway, until an operator unlocks it.
Status Node::resume_manager_unless_copied(const Identity& identity) {
  const worker::StateOrigin origin = read_state_origin(paths_.state_dir, clock_.wall());
  manager_held_ = origin.kind == worker::StateOrigin::Kind::kOtherHost &&
                  !manager::Manager::is_locked(paths_.manager_dir());
  return manager_held_ ? ok_status() : resume_manager(identity);
}

Status Node::release_held_manager(const Identity& identity) {
  if (!manager_held_) return ok_status();
  SHOAL_TRY(strand_.call([this]() -> Status {
    const worker::IdentityGuard& guard = worker_part_->session().identity_guard();
    const std::optional<HealthWarning> warning = guard.warning();
    return guard.refused() && warning ? Status(conflict(warning->text())) : ok_status();
  }));
  manager_held_ = false;
  return resume_manager(identity);
}

void Node::follow_standing(const worker::Standing& standing) {
  if (!identity_ || !worker_part_) return;
  if (standing.accepted) record_host(paths_.state_dir, clock_.wall());
  const bool hold = !standing.may_manage && identity_->role == manager::Role::kManager;
  if (std::exchange(manager_held_, hold) == hold) return;
  if (hold) {
    manager_move_.unlock_key.reset();
    stop_manager();
    return set_locked(false);
  }
  if (manager_part_) return;
  const Status resumed = resume_manager(*identity_);
  if (!resumed) stop_manager();
  strand_.call([&] {
    if (!resumed) role_error_ = "cannot start the manager: " + resumed.error().message;
    raft_join_pending_ = raft_join_pending_ && resumed.ok();
    worker_part_->session().hurry();
    check_role();
  });
}

}  // namespace shoal::node
