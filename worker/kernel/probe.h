// What this host lacks for the data plane, found by trying in a throw-away namespace.
#pragma once

#include <string>
#include <vector>

#include "vxlan/filter/ingress_table.h"

namespace shoal::worker {

struct MissingFeature {
  std::string name;      // "vxlan", "bridge", "netns", "nftables", "tun", "cap_net_admin", ...
  std::string sentence;  // for a person: what is missing and what to do
  bool needed = true;    // false: something else does the same
};

// Empty when everything is there. Takes some tens of milliseconds; any thread.
std::vector<MissingFeature> probe_features();

// Probes on the first call and returns the same answer afterwards. A probe that fails for any
// reason counts as kMissing, because the fallback also works with the hook. Any thread.
vxlan::EgressHook probe_egress_hook();

}  // namespace shoal::worker
