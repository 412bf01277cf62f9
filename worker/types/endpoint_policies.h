// EndpointPolicies holds the network policies of this host's overlay endpoints. Pure values.
#pragma once

#include <map>
#include <memory>

#include "base/types/id.h"
#include "vxlan/model/endpoint_policy.h"

namespace shoal::worker {

struct EndpointPolicies {
  // A null pointer means that the endpoint's policy is not known yet. Its rules in the kernel then
  // stay as they are, and it gets no new port. Keep the pointer while a policy is unchanged, and
  // share it between replicas, because the data plane compares pointers first.
  std::map<EndpointId, std::shared_ptr<const vxlan::EndpointPolicy>> by_endpoint;
  // False while the policies may be older than the kernel's, as after a restart. The rules that an
  // earlier process installed for an endpoint then stay as they are, and only an endpoint that has
  // none gets those of `by_endpoint`. Once true, an endpoint that is omitted has no policy.
  bool confirmed = false;

  friend bool operator==(const EndpointPolicies&, const EndpointPolicies&) = default;
};

}  // namespace shoal::worker
