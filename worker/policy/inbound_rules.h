// InboundRules turns the names in `shoal.allow.in` into the peers that the data plane matches on
// one network. It then follows single identities, while the services keep their names. Pure.
#pragma once

#include <optional>
#include <set>
#include <span>
#include <vector>

#include "model/policy/match.h"
#include "vxlan/model/endpoint_policy.h"
#include "worker/policy/identity_index.h"

namespace shoal::worker {

class InboundRules {
 public:
  // `owner` is the service that has the rules, or empty.
  void allow_peers(std::span<const policy::PeerRule> rules, const ServiceId& owner,
                   const policy::ServiceIndex& services, const IdentityIndex& identities);
  // Lets the routing mesh reach the targets of `ports`, and no other port. Every process in a
  // node's own namespace can send through that node's ingress endpoint.
  void allow_routing_mesh(std::span<const manager::ServicePort> ports,
                          const IdentityIndex& identities);
  // Adds or removes an identity. Returns whether a rule matches it.
  bool change(const EndpointIdentity& identity, bool added);

  // Rules that match no peer are left out.
  std::vector<vxlan::InboundRule> resolved() const;

 private:
  struct Rule {
    std::optional<policy::PeerRule> source;  // The routing mesh has none.
    std::set<ServiceId> services;
    vxlan::InboundRule resolved;  // Its peers are sorted.

    bool matches(const EndpointIdentity& identity) const;
  };

  std::vector<Rule> rules_;
};

}  // namespace shoal::worker
