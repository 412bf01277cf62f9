// Workload carries out the single events of a plan: the operator's requests, and the ends of
// processes. A request may be refused, or time out, as a real one would.
#pragma once

#include <set>

#include "tests/sim/cluster/run.h"
#include "tests/sim/cluster/search/plan.h"

namespace shoal::cluster_sim {

// Only the database and its reader have these images.
inline constexpr char kRowsImage[] = "rows:1";
inline constexpr char kSlowRowsImage[] = "rows:slow";

class Workload {
 public:
  Workload(Run& run, const RunPlan& plan);

  // Returns the event's outcome, which is an error if there was nothing to act on.
  Operator::Outcome perform(const Step& step, HostIndex host);
  // Undoes the drains and the failing updates, once all faults have ended. It runs the world.
  void restore();

 private:
  manager::ServiceSpec spec_of(uint32_t service) const;
  Operator::Outcome update(uint32_t service, const std::string& image, uint64_t force);
  Status fail_task(const Step& step, HostIndex host);
  void insist(const std::function<Operator::Outcome()>& request);

  Run& run_;
  const RunPlan& plan_;
  std::set<uint32_t> broken_;  // These services have had a failing update.
};

}  // namespace shoal::cluster_sim
