#include "tests/sim/cluster/move_workload.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "proto/control_projects.pb.h"
#include "tests/sim/cluster/api_call.h"
#include "tests/sim/cluster/judge/data_lasts.h"
#include "tests/sim/cluster/manager_calls.h"
#include "tests/sim/cluster/workload.h"

namespace shoal::cluster_sim {
namespace {

constexpr Duration kMovePoll = 500ms;
// The operator interrupts the command after this time, and the move goes on.
constexpr Duration kMoveCommandLimit = 3min;
constexpr Duration kMovesEndWithin = 10min;
// The operator helps a service that is still down after this time.
constexpr Duration kTimeToFindTheRows = 60s;

bool has_open_move(const ManagerDaemon* leader) {
  return leader == nullptr || std::ranges::any_of(leader->store().moves(), [](const auto& each) {
           return each.second.stage != manager::DataMove::Stage::kEnded;
         });
}

// The operator accepts the newest copy that a member still has, as the rejected task advises.
void fall_back_to_older_rows(Run& run) {
  Rows& rows = run.ledger.rows;
  const ManagerDaemon* const leader = run.cluster.leader();
  FilesPtr newest;
  for (HostIndex host = 0; leader != nullptr && host < run.cluster.size(); ++host) {
    const Machine& machine = run.cluster.machine(host);
    const HostVolumes::Copy* const copy = machine.containerd.volumes.find(rows.name);
    if (copy == nullptr || leader->store().node(machine.node.id) == nullptr) continue;
    if (!newest || copy->files->written > newest->written) newest = copy->files;
  }
  if (newest) rows.latest = newest;
}

}  // namespace

MoveWorkload::MoveWorkload(Run& run, Strike strike) : run_(run), strike_(std::move(strike)) {
  run_.ledger.on_move_step = [this] { count_step(); };
}

Operator::Outcome MoveWorkload::perform(const Step& step, HostIndex target) {
  const std::vector<HostIndex> holders = judge::holders_of(run_.ledger.rows, run_.cluster);
  const HostIndex source = holders.empty() ? 0 : holders.front();
  if (target == source) target = (target + 1) % run_.cluster.size();
  run_.world.trace("operator", "move " + service_name(step.service) + " to " + host_name(target));
  const auto command = std::make_shared<Command>(
      Command{step, source, target, run_.world.now(), std::make_shared<std::optional<Status>>()});
  open_.push_back(command);
  forbid_starts();
  call(command);
  return command->outcome;
}

void MoveWorkload::forbid_starts() {
  for (HostIndex host = 0; host < run_.cluster.size(); ++host) {
    run_.cluster.machine(host).containerd.unstartable_images.clear();
  }
  for (const CommandPtr& command : open_) {
    if (!command->step.move.cannot_start) continue;
    run_.cluster.machine(command->target)
        .containerd.unstartable_images.insert({kRowsImage, kSlowRowsImage});
  }
}

void MoveWorkload::call(const CommandPtr& command) {
  using Response = control::MoveServiceResponse;
  ManagerDaemon* const leader = run_.cluster.leader();
  if (leader == nullptr) return answered(command, unavailable("there is no leader"), Response());
  const auto done = [this, command, number = command->calls, alive = lifetime_.watch()](
                        const Status& status, const Response& response) {
    if (alive.ended() || number != command->calls) return;
    ++command->calls;
    answered(command, status, response);
  };
  run_.world.after(Operator::kDeadline,
                   [done] { done(deadline_exceeded("the leader does not answer"), Response()); });
  control::MoveServiceRequest message;
  message.set_phase(control::MoveServiceRequest::LEADER);
  message.set_service(service_name(command->step.service));
  message.set_node(run_.cluster.machine(command->target).node.id.str());
  message.set_follow(command->move);
  const manager::control::Request identity{random_id<NetworkId>(run_.world.rng()).str()};
  leader->process().post([leader, command, number = command->calls, message, identity, done] {
    if (number != command->calls) return;  // The leader was paused until after the deadline.
    if (!leader->is_open()) return done(unavailable("the manager has stopped"), Response());
    Process::charge(Work::kMessage, 2);
    call_api(leader->assembly(), rpc::kMoveService, message, identity, done);
  });
}

void MoveWorkload::answered(const CommandPtr& command, const Status& status,
                            const control::MoveServiceResponse& response) {
  World& world = run_.world;
  if (status.ok()) command->move = response.id();
  const bool goes_on = status.ok() ? !response.done() : is_transient(status.error());
  const Duration limit = command->move.empty() ? Operator::kDeadline : kMoveCommandLimit;
  if (goes_on && world.now() - command->asked < limit) {
    world.after(kMovePoll, [this, command] { call(command); });
    return;
  }
  Status result = status;
  if (goes_on) result = deadline_exceeded("the command does not return");
  if (result.ok() && !response.failure().empty()) result = conflict(response.failure());
  world.trace("operator", result.ok() ? std::string("the move has returned")
                                      : "the move failed: " + result.error().message);
  *command->outcome = result;
  std::erase(open_, command);
  forbid_starts();
}

// A process cannot be ended inside one of its jobs.
void MoveWorkload::count_step() {
  for (const CommandPtr& command : open_) {
    if (++command->steps != command->step.move.fault_after) continue;
    ++faults_to_end_;
    run_.world.after(0s, [this, command] { strike(*command); });
    run_.world.after(command->step.lasts + 1s, [this] { --faults_to_end_; });
  }
}

void MoveWorkload::strike(const Command& command) {
  using Victim = PlannedMove::Victim;
  const Victim victim = command.step.move.victim;
  HostIndex host = victim == Victim::kSource ? command.source : command.target;
  if (victim == Victim::kLeader && run_.cluster.leader() != nullptr) {
    host = run_.cluster.leader()->process().host();
  }
  Step fault = command.step;
  fault.action = fault.move.fault;
  fault.move = {};
  run_.world.trace("step", std::string(info_of(fault.action).name) + " host=" + host_name(host));
  strike_(fault, host, host == command.source ? command.target : command.source);
}

void MoveWorkload::wait() {
  const bool ended = run_.world.run_until(kMovesEndWithin,
                                          [this] { return faults_to_end_ == 0 && open_.empty(); });
  require(ended, "a command that moves a service does not end");
}

// The marks of a node that has left are gone. A recovery in the middle of a move may leave both
// copies marked.
bool MoveWorkload::may_be_unknown(HostIndex holder) const {
  const Rows& rows = run_.ledger.rows;
  const ManagerDaemon* const leader = run_.cluster.leader();
  if (leader == nullptr) return false;
  const auto is_gone = [leader](const NodeId& node) {
    return leader->store().node(node) == nullptr;
  };
  const bool is_marked =
      run_.cluster.machine(holder).containerd.volumes.find(rows.name)->mark.has_value();
  return std::ranges::any_of(rows.nodes, is_gone) || (is_marked && run_.cluster.generation() > 0);
}

void MoveWorkload::wind_up() {
  const Rows& rows = run_.ledger.rows;
  Cluster& cluster = run_.cluster;
  if (rows.services.empty()) return;
  if (!run_.world.run_until(kMovesEndWithin, [&] { return !has_open_move(cluster.leader()); })) {
    if (cluster.leader() != nullptr) run_.checker.violation("move/does-not-end", "a move goes on");
    return;
  }
  for (const std::string& service : rows.services) {
    const ManagerDaemon* const leader = cluster.leader();
    const auto* const stored = leader != nullptr ? leader->store().service_named(service) : nullptr;
    if (stored == nullptr || stored->spec.replicas != 0) continue;
    std::ignore = run_.user.wait(run_.user.scale(service, 1));
  }
  const auto is_down = [&cluster](const std::string& name) {
    return cluster.running(name).empty();
  };
  if (run_.world.run_until(kTimeToFindTheRows,
                           [&] { return std::ranges::none_of(rows.services, is_down); })) {
    return;
  }
  if (judge::are_lost(rows, cluster)) fall_back_to_older_rows(run_);
  const std::vector<HostIndex> holders = judge::holders_of(rows, cluster);
  if (holders.empty() || !may_be_unknown(holders.front())) return;
  for (const std::string& service : rows.services) {
    if (is_down(service))
      std::ignore = run_.user.wait(run_.user.use_copy(service, holders.front()));
  }
}

}  // namespace shoal::cluster_sim
