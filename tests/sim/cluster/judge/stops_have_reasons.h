// A serving task is stopped only after an operator's change, as an extra task, or for a successor
// while its node was lost. A node is lost if nobody can hear it. If it only reaches no manager, or
// fell silent together with most others, it is lost after the eviction hold.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tests/sim/cluster/judge/truth.h"

namespace shoal::cluster_sim::judge {

class StopsHaveReasons {
 public:
  StopsHaveReasons(const Truth& truth, Verdicts& verdicts) : truth_(truth), verdicts_(verdicts) {}

  void applied(const std::vector<manager::Change>& changes);
  void stopping(const Life& life, const Container& container);

 private:
  enum class Standing : uint8_t {
    kHeard,
    kHeardThroughLoss,
    kHeardAfterRemoval,
    kLockedOut,
    kSilentWithMost,
    kLost
  };

  // The circumstances in which the managers decided to stop a task.
  struct Decision {
    Standing standing;  // of the task's node
    bool only_replica;
  };

  Standing standing_of(HostIndex index) const;
  // Returns null if only the loss of its node could justify the stop.
  const char* plain_reason(const Life& life) const;

  const Truth& truth_;
  Verdicts& verdicts_;
  std::map<manager::TaskId, Decision> decided_;
};

}  // namespace shoal::cluster_sim::judge
