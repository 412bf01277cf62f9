// Plans the addresses, the link state and the routes of an endpoint's interface. Shoal sets each of
// them once. From then on they belong to the workload, as in Docker (provided.h).
#pragma once

#include <string>
#include <vector>

#include "vxlan/plan/op.h"
#include "vxlan/plan/provided.h"

namespace shoal::vxlan {

struct InterfaceSetup {
  const DesiredEndpoint& desired;
  const NamespaceState& inside;
  const Link* link;                      // null if this plan creates the interface
  const std::string& name;               // after the plan's earlier operations
  const std::vector<Prefix>& addresses;  // the leased ones that the interface can hold
  bool ipv6;                             // The interface can have IPv6 routes.
  bool handed_over;                      // see plan_handover.h
};

// Appends to `plan`.
void plan_setup(const InterfaceSetup& setup, Provided& provided, Plan& plan);

}  // namespace shoal::vxlan
