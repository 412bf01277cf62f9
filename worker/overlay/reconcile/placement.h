// Decides what one endpoint adds to its overlay. Pure.
//
// Two endpoints conflict if they claim the same MAC, address or port name. The one that is placed
// first wins, and the other is left out with an error.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "vxlan/filter/guard_table.h"
#include "worker/overlay/reconcile/reconcile.h"

namespace shoal::worker {

// The string is the name of a port.
using ClaimKey = std::variant<Mac, Ip, std::string>;

// These return all that place() may look up or take for the endpoint.
std::vector<ClaimKey> claim_keys(const LocalEndpoint& endpoint);
std::vector<ClaimKey> claim_keys(const RemoteEndpoint& remote);

struct OverlayEntries {
  std::vector<vxlan::Fdb> fdb;
  std::vector<vxlan::Neigh> neighs;
  std::vector<std::pair<Mac, TunnelKey>> tunnel_hosts;
  std::vector<vxlan::GuardMember> guarded;
};

struct OverlayPlacement {
  OverlayEntries entries;
  std::vector<Error> errors;  // A local endpoint has at most one.
  bool accepted = false;      // A remote endpoint may be accepted without some of its addresses.
  bool keyless = false;       // A remote endpoint is left out because its node has no key.
};

// `taken` holds the claims of the endpoints that were placed before, and gains this one's.
OverlayPlacement place(const LocalEndpoint& endpoint, const OverlaySettings& settings,
                       std::set<ClaimKey>& taken);
OverlayPlacement place(const RemoteEndpoint& remote, const OverlaySettings& settings,
                       const TunnelKeys& keys, std::set<ClaimKey>& taken);

// For an accepted endpoint that is not the node's ingress endpoint.
vxlan::DesiredEndpoint desired_endpoint(const LocalEndpoint& endpoint,
                                        const OverlaySettings& settings);

}  // namespace shoal::worker
