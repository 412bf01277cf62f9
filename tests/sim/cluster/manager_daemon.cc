#include "tests/sim/cluster/manager_daemon.h"

#include <utility>

#include "tests/sim/cluster/fakes/manager_channel.h"

namespace shoal::cluster_sim {

ManagerDaemon::ManagerDaemon(Machine& machine, Network& network, Process& process,
                             manager::LifeSigns& life_signs, OnApplied on_applied, Job on_removed)
    : machine_(machine),
      network_(network),
      process_(process),
      state_(machine.manager_files,
             {[this, on_applied = std::move(on_applied)](const auto& changes) {
                on_applied(state_.applied_index(), changes);
                assembly_.applied(changes);
              },
              [this] { assembly_.store_replaced(); }}),
      log_(std::make_unique<DiskLogStore>(machine.manager_files, machine.disk, process)),
      transport_(network, process),
      assembly_(machine.node.id, ports(life_signs), {.removed = std::move(on_removed)}) {
  network_.host(machine.index).dispatcher = &assembly_.dispatcher();
}

// The operator calls the leader directly, so `connect` stays empty.
manager::Assembly::Ports ManagerDaemon::ports(manager::LifeSigns& life_signs) {
  return {.strand = process_.strand(),
          .clock = process_.world(),
          .rng = process_.world().rng(),
          .log = *log_,
          .machine = state_,
          .store = state_.store(),
          .last_answer = [this] { return state_.last_answer(); },
          .tables_wait = [] { return Duration::zero(); },
          .life_signs = &life_signs,
          .leader_link = fake_leader_link(network_, process_)};
}

Status ManagerDaemon::start_raft() {
  const ManagerFiles& files = machine_.manager_files;
  raft::Driver& driver = assembly_.make_driver(files.raft_id, files.first_peers, transport_);
  transport_.listen({std::bind_front(&manager::Assembly::receive, &assembly_),
                     std::bind_front(&raft::Driver::report_snapshot, &driver)});
  if (!files.first_peers.empty() || !files.log.state.empty()) return driver.start();
  const HostPort address{address_of(machine_.index), kClusterPort};
  return driver.bootstrap({files.raft_id, address.str(), false});
}

void ManagerDaemon::close() {
  if (!is_open()) return;
  network_.host(machine_.index).dispatcher = nullptr;
  assembly_.stop();
  transport_.close();
  log_.reset();  // A stopped driver no longer uses it.
}

raft::RaftStatus ManagerDaemon::raft_status() const {
  return assembly_.driver() != nullptr ? assembly_.driver()->status() : raft::RaftStatus{};
}

}  // namespace shoal::cluster_sim
