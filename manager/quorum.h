// Which managers are needed for a decision, which answer, and what to tell people when too few do.
// Pure.
#pragma once

#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "base/types/result.h"

namespace shoal::manager {

struct QuorumView {
  size_t voters = 0;
  std::vector<std::string> missing;  // voters that do not answer, as people know them
  std::vector<std::string> unable;   // voters that answer, but have lost their state or their disk
  std::vector<std::string> rejecting;  // voters that no longer accept this node as a manager
  std::string follower;                // a peer that has a leader, while this manager has none
  std::string leader;                  // of that peer

  size_t needed() const { return voters / 2 + 1; }
  size_t available() const { return voters - missing.size() - unable.size() - rejecting.size(); }
  bool lost() const { return follower.empty() && available() < needed(); }
};

// "h2 at 192.0.2.12:2377, h3 at 192.0.2.13:2377 and 2 more".
std::string listed(const std::vector<std::string>& names);

// Says why this manager has no leader, and the ways out. Either the quorum is lost, or it exists
// without this manager, as `quorum.follower` shows.
HealthWarning quorum_warning(const QuorumView& quorum);
// The same as a kUnavailable error.
Error quorum_error(const QuorumView& quorum);

// Refuses --force-new-cluster (kConflict) unless the quorum is lost, or has only one voter.
Status check_may_force(const QuorumView& quorum);
Error quorum_exists_error(size_t voters);

}  // namespace shoal::manager
