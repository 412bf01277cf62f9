// An operator tests a backup on a spare host beside the live cluster. The Checker follows the
// latest generation, so this scenario judges for itself. Each seed has another shape and other
// faults.
#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/types/format.h"
#include "tests/sim/cluster/scenarios/support.h"
#include "tests/sim/cluster/search/dice.h"

namespace shoal::cluster_sim {
namespace {

class TrialRestore : private Dice {
 public:
  explicit TrialRestore(World& world)
      : Dice(world.rng().next()),
        world_(world),
        cluster_(world, choose_shape()),
        user_(cluster_),
        spare_(cluster_.size() - 1) {
    cluster_.disregard(spare_);
    for (HostIndex host = 0; host < cluster_.size(); ++host) {
      cluster_.machine(host).containerd.observer = {
          .starting = [this, host](const Container&) { spare_starts_ += host == spare_ ? 1 : 0; },
          .stopping = [](const Container&) {},
          .exited = [](const Container&, int) {},
          .moving = [] {}};
    }
  }

  Report run() {
    set_up();
    const Status with_path = restore();
    if (!check(!with_path && with_path.error().code == ErrorClass::kConflict, "not-refused",
               "a restore in reach of the live cluster is not refused")) {
      return report_;
    }
    cut_off_spare();
    require(restore().ok(), "a restore without a path fails");
    world_.run_for(time(1s, 60s));
    if (!meet()) return report_;
    disturb();
    check_live_cluster();
    end_trial();
    check_live_cluster();
    return report_;
  }

 private:
  ClusterShape choose_shape() {
    const size_t managers = one_in(2) ? 1 : 3;
    const size_t workers = number(1, 2);
    return {.hosts = managers + workers + 1, .managers = managers, .spare_hosts = 1};
  }

  bool check(bool holds, const std::string& kind, const std::string& otherwise) {
    const std::string name = "trial/" + kind;
    if (!holds && std::ranges::count(report_.violations, name, &Violation::kind) == 0) {
      report_.violations.push_back({name, otherwise});
    }
    return holds;
  }

  Tasks live_tasks() {
    Tasks tasks;
    for (const auto& [host, container] : cluster_.running("web")) {
      if (host != spare_) tasks.insert(container->task);
    }
    return tasks;
  }

  void write() {
    const std::string name = format("write-{}", writes_.size());
    const Status status = user_.wait(user_.create_network(name));
    if (check(status.ok(), "write-refused", "the live cluster refuses a change")) {
      writes_.push_back(name);
    }
  }

  bool warns(HostIndex host) {
    const ManagerDaemon* const own = cluster_.manager(host);
    return own != nullptr &&
           std::ranges::count(own->process().warnings(), WarningCode(Code::kClusterSplit),
                              &HealthWarning::code) > 0;
  }
  size_t warning_managers() {
    size_t count = 0;
    for (HostIndex host = 0; host < spare_; ++host) count += warns(host) ? 1 : 0;
    return count;
  }
  bool is_paused() {
    ManagerDaemon* const restored = cluster_.manager(spare_);
    return restored != nullptr && !restored->assembly().check_writable() && warns(spare_);
  }

  void set_up() {
    user_.form_cluster();
    user_.must(user_.create(user_.web_service("web", kWebPort, 2)));
    require(world_.run_until(60s, [this] { return live_tasks().size() == 2; }),
            "web does not start");
    world_.run_for(5s);
    tasks_ = live_tasks();
    user_.must(
        user_.back_up([this](node::membership::Snapshot made) { backup_ = std::move(made); }));
    if (one_in(2)) write();
  }

  Status restore() {
    return user_.wait(user_.ask_daemon(spare_, "restore", [this](Daemon& daemon, const auto& done) {
      daemon.restore(backup_, done);
    }));
  }

  void cut_off_spare() {
    for (HostIndex host = 0; host < spare_; ++host) {
      cluster_.network().block(host, spare_);
      cluster_.network().block(spare_, host);
    }
  }

  // Without writes, only its workers show that the live cluster is in use.
  bool meet() {
    const bool writes = one_in(3);
    cluster_.network().heal();
    for (int round = 0; round < 90 && !is_paused(); ++round) {
      if (writes && round < 20) write();
      world_.run_for(700ms);
    }
    return check(is_paused(), "not-paused", "the restored cluster goes on beside the live one");
  }

  void disturb() {
    world_.run_for(10s);
    const uint64_t starts = spare_starts_;
    for (const auto& [host, container] : cluster_.running("web")) {
      if (host == spare_) cluster_.machine(host).containerd.exit(*container, 137);
    }
    for (uint32_t restarts = number(1, 3); restarts > 0; --restarts) {
      const HostIndex host = number(0, spare_);
      cluster_.kill_daemon(host);
      world_.run_for(time(100ms, 2s));
      cluster_.start_daemon(host);
      world_.run_for(time(3s, 6s));
    }
    // The workers have time to move to the restored cluster.
    const auto managers = static_cast<HostIndex>(cluster_.shape().managers);
    for (HostIndex host = 0; host < managers; ++host) cluster_.kill_daemon(host);
    world_.run_for(25s);
    for (HostIndex host = 0; host < managers; ++host) cluster_.start_daemon(host);
    world_.run_for(10s);
    cut_off_spare();
    world_.run_for(10s);
    check(is_paused() && warning_managers() == managers, "split-forgotten",
          "a side no longer knows of the split");
    check(spare_starts_ == starts, "task-starts", "the restored cluster starts a task");
  }

  void end_trial() {
    if (one_in(2)) {
      cluster_.network().heal();
      std::ignore = user_.ask_daemon(
          spare_, "leave", [](Daemon& daemon, const auto& done) { daemon.leave(true, done); });
      require(world_.run_until(60s, [this] { return !cluster_.has_joined(spare_); }),
              "the spare host does not leave");
    } else {
      cluster_.power_off(spare_);
      user_.must(user_.ask_daemon(0, "forget", [](Daemon& daemon, const auto& done) {
        done(daemon.manager()->succession().forget());
      }));
    }
    world_.run_for(10s);
    check(warning_managers() == 0, "warning-stays", "the live cluster warns after the trial");
  }

  void check_live_cluster() {
    for (HostIndex host = 0; host < spare_; ++host) {
      check(host >= cluster_.shape().managers || cluster_.manager(host) != nullptr, "manager-lost",
            host_name(host) + " is no manager any more");
      check(world_.run_until(30s, [this, host] { return cluster_.has_session(host); }),
            "worker-lost", host_name(host) + " has no session with the live cluster");
    }
    check(live_tasks() == tasks_, "task-replaced", "a task of the live cluster was replaced");
    write();
    const ManagerDaemon* const leader = cluster_.leader();
    for (const std::string& name : writes_) {
      check(leader != nullptr && leader->store().find_network(name).ok(), "write-lost",
            "the live cluster lacks the network " + name);
    }
  }

  World& world_;
  uint64_t spare_starts_ = 0;  // The cluster's observers use it until the cluster is destroyed.
  Cluster cluster_;
  Operator user_;
  const HostIndex spare_;
  node::membership::Snapshot backup_;
  Tasks tasks_;
  std::vector<std::string> writes_;
  Report report_;
};

Report trial_restore(World& world) { return TrialRestore(world).run(); }

}  // namespace

std::vector<Scenario> trial_scenarios() { return {{"trial-restore", trial_restore}}; }

}  // namespace shoal::cluster_sim
