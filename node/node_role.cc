// Promotion and demotion; see node.h.
#include "base/runtime/log.h"
#include "manager/security/data_key.h"
#include "node/identity/certificate_keeper.h"
#include "node/node.h"

namespace shoal::node {
namespace {

constexpr char kLog[] = "node";

}  // namespace

void Node::on_cluster(const worker::ClusterInfo& cluster) {
  want_role(cluster.node.spec.role);
  if (view_ && !cluster.root_certificates.empty() &&
      cluster.root_certificates != view_->root_certificate) {
    keeper_->wake();
  }
}

worker::OwnManager Node::own_manager() const {
  if (manager_view_ == nullptr) {
    return {locked_view_ && manager::Manager::has_successor(paths_.manager_dir())};
  }
  const std::optional<uint64_t> generation = manager_view_->status().generation;
  return {generation.has_value(), generation};
}

void Node::on_manager_removed() {
  removal_pending_ = worker_view_ == nullptr;
  if (removal_pending_) return;
  log::warn(kLog, "this manager was removed from the raft cluster");
  if (const auto successor = manager_view_ ? manager_view_->status().successor : std::nullopt) {
    worker_view_->session().follow(successor->generation, successor->address);
  }
  want_role(manager::Role::kWorker);
}

void Node::want_role(manager::Role role) {
  wanted_role_ = role;
  // Demoted before it was let in, or before it had caught up: it would wait for nothing.
  if (joining_managers_ && role == manager::Role::kWorker) manager_view_->stop();
  check_role();
}

// Strand. `view_` is absent while init or join are under way: those check when they are done.
void Node::check_role() {
  if (!view_ || role_pending_) return;
  if (view_->role == wanted_role_ && !raft_join_pending_) return;
  role_pending_ = true;
  const manager::Role wanted = wanted_role_;
  later([this, wanted] { follow_role(wanted); });
}

void Node::follow_role(manager::Role wanted) {
  if (!identity_ || !worker_part_) return;
  const bool to_manager = wanted == manager::Role::kManager;
  const Status followed = to_manager ? promote() : demote();
  if (followed) {
    log::info(kLog, "changed this node's role role={}", to_manager ? "manager" : "worker");
  } else {
    log::error(kLog, "cannot change this node's role, retrying role={} error={}",
               to_manager ? "manager" : "worker", followed.error().message);
  }
  strand_.call([&] {
    role_pending_ = false;
    role_error_ = followed ? std::string() : followed.error().message;
    // A change can fail after the certificate already has the new role, and must then be retried.
    raft_join_pending_ = !followed;
    if (followed || wanted_role_ != wanted) {
      role_backoff_.reset();
      check_role();
    } else {
      role_timer_->wake_at(clock_.now() + role_backoff_.next(), [this] { check_role(); });
    }
  });
}

Status Node::promote() {
  if (identity_->role != manager::Role::kManager) SHOAL_TRY(renew());
  if (identity_->role != manager::Role::kManager) {
    return unavailable("the managers still issue a worker certificate to this node");
  }
  if (locked_) return manager::locked_error();
  if (!manager_part_) SHOAL_TRY(open_manager(*identity_));
  // The members know this one's address from its registration.
  strand_.call([this] { worker_part_->session().set_addresses(addresses_of(*identity_)); });
  if (manager::Manager::has_state(paths_.manager_dir())) return ok_status();
  std::vector<HostPort> managers = identity_->managers;
  const bool wanted = strand_.call([&] {
    // The identity of a cluster's first manager lists no other.
    const std::vector<HostPort>& current = worker_part_->session().managers();
    managers.insert(managers.begin(), current.begin(), current.end());
    joining_managers_ = wanted_role_ == manager::Role::kManager;
    return joining_managers_;
  });
  if (!wanted) return unavailable("the node was demoted before its promotion finished");
  const Status joined = manager_part_->join(managers, kRaftJoinTimeout, role_work_.token());
  strand_.call([this] { joining_managers_ = false; });
  return joined;
}

// Until the demotion is complete the certificate says manager. Promoted again meanwhile, this node
// has to join the managers anew.
Status Node::forget_manager(bool superseded) {
  const std::string directory = paths_.manager_dir();
  if (superseded && manager::Manager::has_state(directory)) {
    SHOAL_TRY(manager::Manager::set_aside(directory, manager::Superseded::kYielded, clock_.wall()));
  }
  SHOAL_TRY(manager::Manager::forget(directory));
  strand_.call([this] { raft_join_pending_ = true; });
  return ok_status();
}

Status Node::resign_manager() {
  if (manager_part_)
    log::info(kLog, "this node was demoted; removing its copy of the cluster state");
  // Only a demotion within its own generation proves that other managers hold the same state.
  const bool ordinary = manager_part_ && strand_.call([this] {
    const manager::ManagerStatus status = manager_view_->status();
    return !status.successor && status.generation == worker_part_->session().fence().confirmed();
  });
  // The managers took the member out before they said so. To ask them for it would be late: it
  // could undo a promotion that followed.
  const bool had_manager = manager_part_ || locked_;
  stop_manager();
  // An earlier attempt may have stopped the manager and then failed to keep its state.
  if (had_manager || (!manager_held_ && manager::Manager::has_state(paths_.manager_dir()))) {
    SHOAL_TRY(forget_manager(!ordinary));
  }
  if (locked_) set_locked(false);
  return ok_status();
}

Status Node::demote() {
  SHOAL_TRY(resign_manager());
  if (identity_->role != manager::Role::kWorker) SHOAL_TRY(renew());
  strand_.call([this] { worker_part_->session().set_addresses(addresses_of(*identity_)); });
  if (identity_->role != manager::Role::kWorker) {
    return unavailable("the managers still issue a manager certificate to this node");
  }
  return ok_status();
}

}  // namespace shoal::node
