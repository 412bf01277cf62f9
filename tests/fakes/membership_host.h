// Host runs operations of the membership core on a FakeDaemon, injects faults, and checks the node
// once it is at rest. After a crash, the daemon restarts through Member::start().
#pragma once

#include <array>
#include <map>

#include "tests/fakes/membership_steps.h"

namespace shoal::node::membership {

enum class Fault { kCrash, kFail, kStop, kForcedLeave, kRoleFlip };
inline constexpr std::array kFaults{Fault::kCrash, Fault::kFail, Fault::kStop, Fault::kForcedLeave,
                                    Fault::kRoleFlip};
inline constexpr std::array kFaultNames{"CRASH", "FAIL", "SIGTERM", "LEAVE --FORCE", "ROLE FLIP"};
using Faults = std::map<size_t, Fault>;  // The key is the number of the step.

// One host with its daemon, the init system that restarts the daemon, and an operator.
class Host {
 public:
  using Operation = std::function<Status(Host&)>;

  Host() {
    world.step = [this](const char* name, bool may_fail) { return step(name, may_fail); };
    boot();
  }

  World world;
  bool has_key = true;     // The operator unlocks a locked manager.
  bool disturbed = false;  // The outcome of the operation is open, but the node must be sound.

  FakeDaemon& daemon() { return *daemon_; }
  Member& member() { return daemon_->member(); }
  size_t steps() const { return steps_; }
  std::string trace() const {
    std::string out = "\n  ";
    for (const std::string_view name : trace_) {
      if (name != "on_strand") out.append(name).append(name == "\n" ? "  " : "; ");
    }
    return out;
  }

  // Returns the operation's answer, or an error after a crash. The node is at rest afterward.
  Status run(const Operation& operation, Faults faults = {}) {
    faults_ = std::move(faults);
    steps_ = 0;
    trace_.push_back("\n");
    Status answer = unavailable("the daemon crashed");
    survive([&] { answer = operation(*this); });
    // These rounds outlast the longest backoff several times.
    for (int round = 0; round < 6; ++round) survive([this] { pass_time(); });
    const size_t steps = steps_;
    faults_.clear();
    pass_time();
    repair();
    check_at_rest();
    steps_ = steps;
    return answer;
  }

  Status restart() {
    daemon_.reset();
    daemon_.emplace(world, time_);
    daemon_->may_be_clone = world.other_host;
    trace_.push_back("START");
    Status started = member().start();
    daemon_->stopping |= !started;
    return started;
  }

  void set_wanted(Role role) {
    if (!world.others) return;
    world.wanted = role;
    if (role == Role::kWorker && world.state) world.state->removed = true;
    if (role == Role::kWorker) world.lost_member = false;
    daemon_->report();
  }

 private:
  struct Crash {};

  bool step(const char* name, bool may_fail) {
    trace_.push_back(name);
    const auto fault = faults_.find(steps_++);
    if (fault == faults_.end()) return false;
    if (fault->second == Fault::kFail && !may_fail) return false;
    trace_.push_back(kFaultNames.at(static_cast<size_t>(fault->second)));
    if (fault->second == Fault::kCrash) throw Crash();
    daemon_->stopping |= fault->second == Fault::kStop;
    disturbed |= fault->second == Fault::kForcedLeave || fault->second == Fault::kRoleFlip;
    if (fault->second == Fault::kForcedLeave) daemon_->queue_leave(true, [](const Status&) {});
    if (fault->second == Fault::kRoleFlip && world.identity) {
      set_wanted(world.wanted == Role::kWorker ? Role::kManager : Role::kWorker);
    }
    return fault->second == Fault::kFail;
  }

  void drain() {
    for (int count = 0; !daemon_->jobs.empty(); ++count) {
      require(count < 100, "the queue comes to rest");
      const std::function<void()> job = std::move(daemon_->jobs.front());
      daemon_->jobs.pop_front();
      job();
    }
    for (const std::string& problem : std::exchange(daemon_->problems, {})) {
      cleanup_failed_ |= problem.starts_with("cannot record the start of the cleanup") ||
                         problem.starts_with("cannot remove the manager's state") ||
                         problem.starts_with("cannot record the end of the cleanup");
      needs_restart_ |= problem.starts_with("cannot restart the manager after");
      // A leave goes on without its marker, and then cannot be resumed after a crash.
      disturbed |=
          faults_.size() > 1 && problem.starts_with("cannot record the start of the leave");
    }
  }

  void survive(const std::function<void()>& work) {
    try {
      work();
      drain();
      if (!daemon_->stopping) return;
    } catch (const Crash&) {
      daemon_->jobs.clear();
    }
    boot();
  }

  // Starts the daemon until it stays up. Each retry uses up a fault.
  void boot() {
    if (daemon_) drain();
    survive([this] {
      const Status started = restart();
      if (started) return;
      daemon_->jobs.clear();
      if (started.error().code != ErrorClass::kDataLoss) return;
      // The operator follows the error's remedy, and moves the cluster's files aside.
      require(cleanup_failed_, "the daemon refuses to start only after it logged a failed cleanup");
      world.state.reset();
      world.attachments = false;
    });
  }

  void pass_time() {
    daemon_->report();
    drain();
    if (member().locked() && has_key) {
      const bool needs_key = world.state || world.others;
      const bool refused = !member().unlock(std::string("wrong")) && member().locked();
      require(refused || !needs_key || (!world.state && !world.in_raft()), "a wrong key fails");
      (void)member().unlock(std::string(kUnlockKey));
    }
    if (member().active() && std::exchange(daemon_->may_be_clone, false)) {
      member().on_standing(true, true);
    }
    time_.run_until(time_.now() + std::chrono::seconds(30));
    member().tick();
    drain();
  }

  // The daemon does not retry these steps. It reports their failure, and a restart repeats them.
  void repair() {
    needs_restart_ |= member().roles().error().starts_with("cannot start the manager");
    needs_restart_ |= member().identity() && !daemon_->worker_runs;
    if (cleanup_failed_ || needs_restart_) {
      boot();
      for (int round = 0; round < 3; ++round) pass_time();
    }
    cleanup_failed_ = needs_restart_ = false;
  }

  void check_at_rest() {
    require(member().identity().has_value() == world.identity.has_value(),
            "the daemon and its disk agree on the membership");
    require(world.markers.empty(), "no operation is left unfinished");
    if (!world.identity) {
      require(!daemon_->worker_runs && !daemon_->manager_open && !member().locked(),
              "no part runs outside a cluster");
      require(world.pem.empty() && !world.attachments && !world.state, "no file is left behind");
      require(!world.overlays && !world.tasks, "no overlay or task is left behind");
      return;
    }
    const Identity& self = member().self();
    require(daemon_->worker_runs, "a node runs its worker");
    require(self.role == world.identity->role, "the daemon and its disk agree on the role");
    if (world.state && world.state->locked && daemon_->manager_open) {
      require(world.pem.starts_with("worker") &&
                  world.identity->certificate.starts_with("worker") && !world.open_copies,
              "with autolock, the disk has no manager's key in the clear");
    }
    // Without any state, nothing can check the key, and only a restore or a leave is left.
    const bool no_state_anywhere = !world.state && !world.damaged_state && !world.others;
    if (member().locked() && (!has_key || no_state_anywhere)) return;
    require(!daemon_->raft_runs || daemon_->live_certificate.starts_with("manager"),
            "a raft member has a manager's certificate");
    require(self.is_manager() == daemon_->manager_open, "exactly a manager's node has a manager");
    require(daemon_->raft_runs == world.state.has_value(), "a manager with state runs raft");
    if (world.others) {
      require(self.role == world.wanted, "the node has the role that the managers want");
      require(self.is_manager() == daemon_->raft_runs, "a manager is a raft member");
      require(!member().roles().changing() && member().roles().error().empty(),
              "no change of role is left");
    }
    world.tasks = true;
    if (world.state) {
      world.state->precious = true;
      world.state->copied = false;  // The state has changed since any copy was made.
    }
  }

  fakes::VirtualTime time_;
  std::optional<FakeDaemon> daemon_;
  Faults faults_;
  size_t steps_ = 0;
  std::vector<const char*> trace_;
  bool cleanup_failed_ = false;
  bool needs_restart_ = false;
};

}  // namespace shoal::node::membership
