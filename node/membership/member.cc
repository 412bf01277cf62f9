#include "node/membership/member.h"

#include <utility>

#include "node/membership/role_change.h"

namespace shoal::node::membership {
namespace {

// The leader decides within about 2 seconds whether a node is behind NAT, or within 15 if it hears
// no gossip from the node. A worker can also learn of it later.
constexpr std::chrono::seconds kWorkerNatWait{5};
constexpr std::chrono::seconds kManagerNatWait{17};
// Copies of a manager's state are kept for days, so they need no frequent check.
constexpr Duration kExpiryPeriod = std::chrono::minutes(10);

}  // namespace

bool expects_identity(const IdentityEvidence& found) {
  return found.identity || (!found.unfinished && (found.attachments || found.manager_state));
}

Member::Member(const Steps& steps, const Clock& clock, Timer& role_timer)
    : steps_(steps),
      clock_(clock),
      roles_(
          steps, identity_, clock, role_timer,
          [this](Role role) { steps_.daemon.queue([this, role] { change_role(*this, role); }); }),
      manager_(steps, roles_, clock) {}

Status Member::start() {
  const Result<Identity> stored = steps_.disk.load_identity();
  if (!stored) {
    if (stored.error().code != ErrorClass::kNotFound) return stored.error();
    if (steps_.disk.has(File::kUnfinished)) {
      steps_.warn("cleaning up after an interrupted init, join or leave");
    }
    erase();
    steps_.worker.remove_leftover_tasks();
    return ok_status();
  }
  SHOAL_TRY(steps_.disk.remove(File::kUnfinished));
  SHOAL_TRY(steps_.daemon.check_key(*stored));
  SHOAL_TRY(steps_.disk.write_pem_files(*stored));
  steps_.disk.warn_if_attachments_lost();
  const Identity identity = follow_addresses(*stored);
  set_identity(identity);
  if (identity.is_manager()) SHOAL_TRY(manager_.start(identity));
  SHOAL_TRY(start_worker(identity));
  steps_.daemon.on_strand([this] { roles_.check(); });
  steps_.daemon.schedule_renewal();
  if (steps_.disk.has(File::kLeaving)) {
    steps_.warn("resuming an interrupted leave node={} cluster={}",
                {identity.node.str(), identity.cluster.str()});
    steps_.daemon.queue_leave(true, [this](const Status& left) {
      steps_.warn_if_failed(left, "cannot leave the cluster");
    });
    return ok_status();
  }
  steps_.info(
      "resumed cluster membership node={} cluster={} role={}",
      {identity.node.str(), identity.cluster.str(), identity.is_manager() ? "manager" : "worker"});
  return ok_status();
}

Result<Identity> Member::init(const Plan<Founding>& plan) {
  SHOAL_TRY(require_no_cluster());
  const Founding founding = SHOAL_TRY(plan());
  SHOAL_TRY(found(founding, "the new manager"));
  steps_.info("created a cluster cluster={} node={}", {self().cluster.str(), self().node.str()});
  return self();
}

Status Member::found(const Founding& founding, const std::string& what) {
  if (Status started = start_first_manager(founding, what); !started) {
    erase();
    return started;
  }
  set_identity(founding.identity);
  steps_.daemon.schedule_renewal();
  return ok_status();
}

// No other host knows of this cluster yet, so the commit can come last.
Status Member::start_first_manager(const Founding& founding, const std::string& what) {
  const Identity& identity = founding.identity;
  SHOAL_TRY(steps_.disk.create(File::kUnfinished));
  SHOAL_TRY(steps_.disk.write_pem_files(identity));
  SHOAL_TRY(steps_.manager.open(identity, ""));
  SHOAL_TRY(founding.create_state());
  SHOAL_TRY(start_worker(identity));
  if (!steps_.worker.wait_registered(Work::kFounding)) {
    SHOAL_TRY(steps_.daemon.require_running());
    return deadline_exceeded("cannot connect to " + what + " at " + identity.advertise.str() +
                             ": check that --advertise-addr is an address of this host and that "
                             "no firewall blocks the port");
  }
  SHOAL_TRY(steps_.disk.save_identity(identity));
  return steps_.disk.remove(File::kUnfinished);
}

Result<Joined> Member::join(const Plan<Joining>& plan) {
  SHOAL_TRY(require_no_cluster());
  const Joining joining = SHOAL_TRY(plan());
  Joined joined{.identity = joining.identity};
  if (const Status certified = joining.request_certificate(joined.identity); !certified) {
    return join_failed(certified.error());
  }
  JoinStage stage = JoinStage::kCertified;
  if (const Status entered = enter_cluster(joined, stage); !entered) {
    if (stage != JoinStage::kCertified && !steps_.daemon.require_running()) {
      return unavailable(
          "shoald is stopping: the node will finish joining the cluster when shoald starts again");
    }
    // Only a manager can fail after it has registered.
    if (stage == JoinStage::kRegistered &&
        (!steps_.daemon.join_canceled() || steps_.disk.has(File::kManagerState))) {
      steps_.warn_if_failed(steps_.manager.leave(),
                            "cannot leave the raft cluster after a failed join; the managers may "
                            "still count this node toward the quorum");
    }
    erase();
    return join_failed(entered.error());
  }
  set_identity(joined.identity);
  steps_.daemon.schedule_renewal();
  steps_.daemon.on_strand([this] { roles_.check(); });
  steps_.info("joined a cluster cluster={} node={}", {self().cluster.str(), self().node.str()});
  return joined;
}

// The commit comes before the node registers. After a crash, the node then finishes the join, and
// the managers are not left with a node that no host is.
Status Member::enter_cluster(Joined& joined, JoinStage& stage) {
  const Identity& identity = joined.identity;
  SHOAL_TRY(steps_.disk.create(File::kUnfinished));
  SHOAL_TRY(steps_.disk.write_pem_files(identity));
  if (identity.is_manager()) SHOAL_TRY(steps_.manager.open(identity, ""));
  SHOAL_TRY(steps_.disk.save_identity(identity));
  SHOAL_TRY(steps_.disk.remove(File::kUnfinished));
  stage = JoinStage::kCommitted;
  SHOAL_TRY(start_worker(identity));
  if (!steps_.worker.wait_registered(Work::kJoin)) {
    return deadline_exceeded(
        "received a certificate, but timed out registering with the managers: " +
        steps_.worker.session().error.message);
  }
  stage = JoinStage::kRegistered;
  joined.nat_address =
      steps_.worker.wait_nat_address(identity.is_manager() ? kManagerNatWait : kWorkerNatWait);
  if (!identity.is_manager()) return ok_status();
  if (joined.nat_address == identity.data_path) {
    return conflict("the managers use another address family than " + identity.advertise.ip.str() +
                    ", so this host cannot be a manager: join with the worker token");
  }
  if (joined.nat_address) {
    return conflict("this host is behind NAT at " + joined.nat_address->str() +
                    ", and the managers cannot reach it at " + identity.advertise.ip.str() +
                    ", so it cannot be a manager: join with the worker token, or forward the "
                    "cluster's ports to it and join with its public --advertise-addr");
  }
  return steps_.manager.join(identity.managers, Work::kJoin);
}

Error Member::join_failed(const Error& error) {
  join_undone_ = steps_.daemon.join_canceled() && steps_.daemon.require_running().ok();
  return join_undone_ ? conflict("the join was canceled by a forced leave") : error;
}

Status Member::check_may_leave(bool force) const {
  SHOAL_TRY(steps_.daemon.require_running());
  if (!identity_) {
    return conflict(
        "this node is not part of a cluster, so there is nothing to leave: use `shoal init` to "
        "create a cluster or `shoal join` to join one");
  }
  if (force) return ok_status();
  if (identity_->is_manager()) {
    return conflict(
        "this node is a manager: demote it first (`shoal node demote self`), or use --force, which "
        "may leave the cluster without a quorum");
  }
  const size_t endpoints = steps_.worker.count_standalone_endpoints();
  if (endpoints == 0) return ok_status();
  return conflict(std::to_string(endpoints) +
                  " endpoints are attached on this node: detach them first, or use --force");
}

Status Member::leave(bool force) {
  if (force && std::exchange(join_undone_, false) && !identity_) return ok_status();
  SHOAL_TRY(check_may_leave(force));
  steps_.daemon.on_strand([this] { roles_.on_leaving(); });
  // A full disk must not keep a node in its cluster.
  steps_.warn_if_failed(steps_.disk.create(File::kLeaving), "cannot record the start of the leave");
  steps_.worker.remove_tasks();
  steps_.worker.detach();
  bool only_copy = steps_.disk.has(File::kManagerState);
  if (only_copy && steps_.manager.is_open()) {
    const Status left = steps_.manager.leave();
    steps_.warn_if_failed(left, "left without confirmation from the other managers");
    only_copy = !left;
  }
  if (!steps_.daemon.require_running()) {
    return unavailable(
        "shoald is stopping: the node will finish leaving the cluster when shoald starts again");
  }
  // A manager that has just handed over its leadership is about to have a session again.
  if (!only_copy && (!force || self().is_manager() || steps_.worker.session().reachable)) {
    steps_.warn_if_failed(steps_.worker.report_leave(), "cannot report the leave to the managers");
  }
  if (only_copy) {
    steps_.manager.close();
    steps_.warn_if_failed(steps_.disk.move_manager_state_aside(DiskSteps::Aside::kLeft),
                          "leaving without a copy of the state");
  }
  const std::string cluster = self().cluster.str();
  erase();
  steps_.info("left the cluster cluster={}", {cluster});
  return ok_status();
}

void Member::erase() {
  steps_.worker.stop();
  rejoin_.review();
  manager_.reset();
  steps_.error_if_failed(steps_.disk.create(File::kUnfinished),
                         "cannot record the start of the cleanup");
  steps_.disk.remove_identity();
  steps_.worker.clear_kernel();
  steps_.disk.remove_worker_state();
  steps_.error_if_failed(steps_.disk.remove_manager_state(), "cannot remove the manager's state");
  for (const File file : {File::kGeneration, File::kLeaving, File::kUnfinished}) {
    steps_.error_if_failed(steps_.disk.remove(file), "cannot record the end of the cleanup");
  }
  set_identity(std::nullopt);
  steps_.daemon.forget_addresses();
  steps_.daemon.on_strand([this] { roles_.on_left(); });
}

Status Member::unlock(const Result<std::string>& key) {
  SHOAL_TRY(steps_.daemon.require_running());
  if (!identity_) return steps_.daemon.no_cluster_error();
  if (!manager_.locked()) return conflict("this node is not locked");
  return key ? unlock_manager(*this, *key) : key.error();
}

void Member::on_standing(bool accepted, bool may_manage) {
  if (!active()) return;
  if (accepted) steps_.disk.record_host();
  manager_.set_held(self(), !may_manage && self().is_manager());
}

void Member::tick() {
  rejoin_.review();
  // While a manager has no state, a superseded copy may be the only one.
  if (clock_.now() >= next_expiry_ && !manager_.lacks_state()) {
    next_expiry_ = clock_.now() + kExpiryPeriod;
    steps_.disk.expire_manager_copies();
  }
  if (!active()) return;
  // Beside a locked state, follow_autolock() rewrites an identity that is not protected.
  if (half_saved_ && (self().is_protected() || !steps_.disk.has(File::kManagerLock))) {
    (void)save_identity(self());
  }
  const Identity before = self();
  const Identity identity = follow_addresses(before);
  if (identity != before) set_identity(identity);
  steps_.worker.relocate(identity);
  if (steps_.manager.is_open() &&
      (identity.advertise != before.advertise || identity.listen != before.listen)) {
    manager_.begin_move();
  }
  manager_.follow_move(identity);
  manager_.follow_missed_demotion();
  follow_autolock();
  if (!steps_.manager.is_open()) return;
  // The session may know of a manager that raft does not dial, such as one that has moved, or
  // one that was restored on another host.
  steps_.daemon.on_strand(
      [this] { steps_.manager.look_for_successor(steps_.worker.session().dialed_managers); });
}

Identity Member::follow_addresses(const Identity& identity) {
  Identity next = steps_.daemon.follow_addresses(identity);
  Identity stored = next;
  stored.alternates = identity.alternates;
  // A full disk must not keep the node at a dead address. The next start finds the new one again.
  if (stored != identity) {
    steps_.warn_if_failed(steps_.disk.save_identity(next), "cannot persist this node's addresses");
  }
  return next;
}

const Identity& Member::self() const {
  SHOAL_CHECK(identity_.has_value(), "the node is not part of a cluster");
  return *identity_;
}

Status Member::require_no_cluster() const {
  SHOAL_TRY(steps_.daemon.require_running());
  if (!identity_) return ok_status();
  return already_in_cluster();
}

Status Member::save_identity(const Identity& identity) {
  Status saved = steps_.disk.save_identity(identity);
  half_saved_ = !saved;
  return saved;
}

void Member::set_identity(const std::optional<Identity>& identity) {
  steps_.daemon.on_strand([&] { identity_ = identity; });
}

Status Member::start_worker(const Identity& identity) {
  steps_.daemon.on_strand([&] { roles_.assume(identity.role); });
  SHOAL_TRY(steps_.worker.start(identity));
  steps_.daemon.on_strand([this] { roles_.on_worker_started(); });
  return ok_status();
}

}  // namespace shoal::node::membership
