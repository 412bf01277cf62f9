// Plans an endpoint whose interface another runtime moves into the container and configures.
//
// dockerd sets the interface down, renames it, gives it its addresses, sets it up, and then adds
// its routes. It fails if an address or a route exists already. Shoal therefore changes only the
// MTU and the GSO size until the interface is up in the container. Then it adds, once, the leased
// addresses and the on-link routes that are missing, such as IPv6 on a Docker network without
// `--ipv6`. Those routes have a metric that dockerd does not use. Shoal never renames the interface
// and never sets it up. It disables IPv6 there if the endpoint has given up an address that the
// runtime has added.
#pragma once

#include <string>

#include "base/types/result.h"
#include "vxlan/plan/op.h"
#include "vxlan/plan/provided.h"

namespace shoal::vxlan {

// The alias of the container's end. It is not Shoal's mark (carries_mark()), because marked links
// in the host's namespace belong to local networks, which remove the ones that they do not know.
inline std::string handover_alias(const EndpointId& endpoint) {
  return "shoal-handover:" + endpoint.str();
}

// Returns whether `link` is the endpoint's interface, handed over or not.
inline bool is_interface_of(const Link& link, const EndpointId& endpoint) {
  return link.alias == endpoint_alias(endpoint) || link.alias == handover_alias(endpoint);
}

inline const Link* find_interface(const NamespaceState& inside, const EndpointId& endpoint) {
  const Link* const own = inside.find_alias(endpoint_alias(endpoint));
  return own != nullptr ? own : inside.find_alias(handover_alias(endpoint));
}

// Returns the container's end among `links`, or null if that end is in another namespace.
const Link* find_handed_over(const DesiredEndpoint& desired, const Link& port,
                             const NamespaceState& links);

// Creates the pair if `observed.overlay` has no port. Place::kEndpoint and `observed.inside` are
// the container's namespace if `in_container` is set, and otherwise the host's. The other arguments
// are as for plan_endpoint().
Plan plan_handover(const DesiredEndpoint& desired, const ObservedEndpoint& observed,
                   bool in_container, uint32_t applied_mtu = 0, Provided* provided = nullptr);

}  // namespace shoal::vxlan
