// WorkerDaemon gives the production worker (worker/assembly) the fake ports of a simulated host.
//
// Call its methods in a job of its process. Anybody may read the worker's state at any time.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "node/membership/identity.h"
#include "tests/sim/cluster/data_plane.h"
#include "tests/sim/cluster/fakes/containers.h"
#include "tests/sim/cluster/fakes/move_service.h"
#include "tests/sim/cluster/fakes/network.h"
#include "tests/sim/cluster/fakes/resolvers.h"
#include "tests/sim/cluster/machine.h"
#include "worker/assembly/assembly.h"
#include "worker/assembly/inherited_names_expiry.h"

namespace shoal::cluster_sim {

// The parts of a daemon that also run while its host is in no cluster.
struct HostParts {
  HostParts(Machine& machine, Network& network, Process& process);
  void finish_restoring();
  void report_fixed_addresses() const;

  Process& process;
  worker::Assembly* assembly = nullptr;  // of the worker that runs
  std::set<Ip> fixed_addresses;
  FakeResolvers resolvers;
  worker::Sandboxes sandboxes;
  FakeContainers containers;
  FakeMoveService moves;
  std::optional<worker::InheritedNamesExpiry> inherited_names;
};

class WorkerDaemon {
 public:
  WorkerDaemon(const node::Identity& identity, Machine& machine, Network& network, Process& process,
               DataPlane& data_plane, HostParts& parts, worker::AssemblyHooks hooks);
  // Its process must have exited.
  ~WorkerDaemon();
  WorkerDaemon(const WorkerDaemon&) = delete;
  WorkerDaemon& operator=(const WorkerDaemon&) = delete;

  worker::Assembly& assembly() { return assembly_; }
  const worker::Catalogue& catalogue() const { return assembly_.worker().catalogue(); }
  FakeContainers& containers() { return parts_.containers; }
  // Jobs of the process still refer to this object afterwards.
  void stop();
  void relocate(const node::Identity& identity);

  // Attaches the standalone namespace `name`, whose endpoint has that name too. Neither method
  // calls `done` if the daemon ends first.
  void attach(const std::string& network, const std::string& name,
              std::function<void(Result<worker::Attached>)> done);
  void detach(const std::string& network, const std::string& name, bool force,
              std::function<void(Status)> done);

 private:
  class Host;

  Machine& machine_;
  Process& process_;
  HostParts& parts_;
  worker::Assembly assembly_;
  std::unique_ptr<Host> host_;
};

}  // namespace shoal::cluster_sim
