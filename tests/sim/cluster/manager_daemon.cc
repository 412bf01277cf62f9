#include "tests/sim/cluster/manager_daemon.h"

#include <algorithm>
#include <string>
#include <utility>

namespace shoal::cluster_sim {

ManagerDaemon::ManagerDaemon(Machine& machine, Network& network, Process& process,
                             manager::LifeSigns& life_signs, OnApplied on_applied)
    : machine_(machine),
      network_(network),
      process_(process),
      state_(machine.manager_files,
             {[this, on_applied = std::move(on_applied)](const auto& changes) {
                on_applied(state_.applied_index(), changes);
                dispatcher_.applied(changes);
                orchestrator_.applied(changes);
              },
              [this] {
                dispatcher_.store_replaced();
                orchestrator_.store_replaced();
              }}),
      log_(machine.manager_files, machine.disk, process),
      transport_(network, process),
      raft_timer_(process.make_timer()),
      driver_(
          manager::driver_config(machine.manager_files.raft_id, machine.manager_files.first_peers),
          log_, transport_, state_, process.world(), *raft_timer_, process.world().rng(), *this),
      proposer_(process.strand(), *this, driver_, [this] { return state_.last_answer(); }),
      members_(*this),
      dispatcher_(process.strand(), process.world(), *this, &life_signs),
      orchestrator_(process.strand(), process.world(), *this) {
  const ManagerFiles& files = machine.manager_files;
  members_.attach(&driver_);
  transport_.listen(driver_);
  network_.host(machine.index).dispatcher = &dispatcher_;
  const HostPort address{address_of(machine.index), kClusterPort};
  const Status started = files.first_peers.empty() && files.log.state.empty()
                             ? driver_.bootstrap({files.raft_id, address.str(), false})
                             : driver_.start();
  SHOAL_CHECK(started.ok(), started.error().message.c_str());
}

// The process has exited, so nothing of this reaches another host.
ManagerDaemon::~ManagerDaemon() {
  network_.host(machine_.index).dispatcher = nullptr;
  orchestrator_.stop();
  dispatcher_.stop();
  driver_.stop();
}

std::optional<HostPort> ManagerDaemon::leader_address() const {
  const std::vector<raft::Member> members = driver_.members();
  const auto leader = std::ranges::find(members, driver_.leader(), &raft::Member::id);
  if (leader == members.end() || is_leader()) return std::nullopt;
  return *HostPort::parse(leader->address);
}

void ManagerDaemon::propose(manager::Command command, manager::AnswerDone done) {
  proposer_.propose(std::move(command), std::move(done));
}

bool ManagerDaemon::reachable(uint64_t raft_id) const {
  return std::ranges::any_of(driver_.status().members, [raft_id](const auto& each) {
    return each.member.id == raft_id && each.reachable;
  });
}

void ManagerDaemon::on_leader_change(raft::RaftId leader, raft::Term term, bool is_self) {
  const char* const role = is_self ? "leads" : leader == 0 ? "has no leader" : "follows";
  process_.world().trace(process_.name(),
                         "raft " + std::string(role) + " term=" + std::to_string(term));
  process_.post([this] {
    dispatcher_.leader_changed();
    orchestrator_.leader_changed();
  });
}

}  // namespace shoal::cluster_sim
