// ContainerWorkload carries out a plan's events of standalone containers, and writes the user's
// requests into the ledger.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "tests/sim/cluster/run.h"
#include "tests/sim/cluster/search/plan.h"

namespace shoal::cluster_sim {

class ContainerWorkload {
 public:
  // Creates the small network if the plan has containers. Throws SetUpFailed.
  ContainerWorkload(Run& run, const RunPlan& plan);

  // Only a new container needs `host`. The outcome is an error if there was nothing to act on.
  Operator::Outcome perform(const Step& step, HostIndex host);
  // Stops all containers of a cluster at rest, which must then allow the small network's removal.
  // It runs the world.
  void wind_up();

 private:
  using Kind = ContainerRequest::Kind;

  Standalone* find(uint32_t container);
  std::string name_of(uint32_t container);
  std::optional<Ip> fixed_address_of(const PlannedContainer& planned);
  Operator::Outcome create_and_start(uint32_t container, HostIndex host);
  Operator::Outcome request(Standalone& container, Kind kind);
  void deliver(WorkerDaemon& daemon, Standalone& container, Kind kind, const Operator::Done& done);
  Operator::Outcome rename(Standalone& container, const std::string& name);
  Operator::Outcome disconnect_by_force(uint32_t container);
  Status crash(const Standalone& container, int code);

  Run& run_;
  const RunPlan& plan_;
  Lifetime lifetime_;
};

}  // namespace shoal::cluster_sim
