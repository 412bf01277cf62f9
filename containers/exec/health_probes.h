// HealthProbes runs the command of a container's health check once, and enforces its timeout. The
// caller decides when a check is due and what its result means.
//
// Thread rule: any thread, with the table's lock free. run() blocks until the process has started.
#pragma once

#include <functional>
#include <optional>

#include "containers/exec/exec_processes.h"

namespace shoal::worker {

class HealthProbes {
 public:
  // There is no result if the host or containerd failed (lifecycle/check_fault.h).
  using Done = std::function<void(std::optional<containers::HealthCheckResult>)>;

  HealthProbes(ContainerTable& table, ExecProcesses& processes, Crew& crew)
      : table_(table), processes_(processes), crew_(crew) {}

  // `done` is called once, on any thread, and possibly before this call returns.
  void run(const ContainerPtr& of, const Done& done);

 private:
  ContainerTable& table_;
  ExecProcesses& processes_;
  Crew& crew_;
};

}  // namespace shoal::worker
