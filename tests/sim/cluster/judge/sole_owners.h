// An address has one owner, in the store and among the running containers. A slot of a stop-first
// service never runs twice, and a job's slot that has completed does not run again.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "tests/sim/cluster/judge/truth.h"

namespace shoal::cluster_sim::judge {

class SoleOwners {
 public:
  SoleOwners(Truth& truth, Verdicts& verdicts) : truth_(truth), verdicts_(verdicts) {}

  void applied(const std::vector<manager::Change>& changes);
  void recovered();
  void starting(const Life& life);

 private:
  void share_address(const Life& old, const Life& young);
  void compare_namesakes(const Life& old, const Life& young);
  void repeat_job(const Life& old, const Life& young);
  void share_slot(const Life& old, const Life& young);

  Truth& truth_;
  Verdicts& verdicts_;
  std::map<std::pair<NetworkId, Ip>, EndpointId> owners_;
  std::map<SlotId, std::vector<const Life*>> job_runs_;
};

}  // namespace shoal::cluster_sim::judge
