// Siblings are the other endpoints that a namespace has on the same network, which CNI allows.
//
// Linux treats an address as the namespace's rather than the interface's. It sends from any of them
// through the interface with the first route, so the spoof check and the routes must allow for
// that. Pure.
#pragma once

#include <vector>

#include "base/types/ip.h"
#include "vxlan/model/model.h"

namespace shoal::worker {

struct Siblings {
  std::vector<Ip> ips;   // The endpoint may send from these addresses too.
  bool is_first = true;  // No sibling was attached before the endpoint.

  friend bool operator==(const Siblings&, const Siblings&) = default;
};

// Leaves each route to one of the interfaces, and lets packets arrive on any.
void share_routes(const Siblings& siblings, vxlan::DesiredEndpoint& endpoint);

}  // namespace shoal::worker
