// WorkerDaemon gives the production worker (worker/assembly) the fake ports of a simulated host.
//
// Call its methods in a job of its process. Anybody may read the worker's state at any time.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "node/membership/identity.h"
#include "tests/sim/cluster/data_plane.h"
#include "tests/sim/cluster/fakes/network.h"
#include "tests/sim/cluster/machine.h"
#include "worker/assembly/assembly.h"

namespace shoal::cluster_sim {

class FakeContainers;

class WorkerDaemon {
 public:
  WorkerDaemon(const node::Identity& identity, Machine& machine, Network& network, Process& process,
               DataPlane& data_plane, worker::AssemblyHooks hooks);
  // Its process must have exited.
  ~WorkerDaemon();
  WorkerDaemon(const WorkerDaemon&) = delete;
  WorkerDaemon& operator=(const WorkerDaemon&) = delete;

  worker::Assembly& assembly() { return assembly_; }
  const worker::Catalogue& catalogue() const { return assembly_.worker().catalogue(); }
  FakeContainers& containers();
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
  worker::Assembly assembly_;
  std::unique_ptr<Host> host_;
};

}  // namespace shoal::cluster_sim
