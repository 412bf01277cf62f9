// What a daemon says about its host when it registers. The leader uses it to tell a node that has
// moved from a second host with a copy of the node's state (docs/protocol/sessions.md).
#pragma once

#include <string>

#include "base/types/time.h"

namespace shoal::manager {

// For this long after a copy took over a node's identity, the original host can take it back. That
// covers two machines that boot in the wrong order, but not a retired one that is booted by
// mistake.
inline constexpr Duration kCopyProbation = std::chrono::hours(1);

struct HostClaim {
  std::string host_id;       // Stays the same until the host reboots. 0.1.0 sends none.
  bool unconfirmed = false;  // The state came from another host, and no leader has accepted it yet.
  Duration probation{};      // The part of kCopyProbation that is left.
  bool refused = false;      // A leader refused this daemon in favor of another host.
  bool clone = false;        // The daemon knows that it is a clone, and asks for no session.

  // Such a daemon does not gossip, so gossip from its node comes from another host.
  bool is_silent() const { return unconfirmed || refused || clone; }
  bool is_original() const { return !host_id.empty() && !unconfirmed && probation <= Duration(); }
};

}  // namespace shoal::manager
