#include "worker/service/backends.h"

#include <algorithm>

namespace shoal::worker {

bool has_reachable_backend(const ServiceView& service, const std::set<NodeId>& missing) {
  return std::ranges::any_of(service.backends, [&missing](const ServiceView::Backend& backend) {
    return !missing.contains(backend.node);
  });
}

BackendAddresses select_backends(const ServiceView& service, const NetworkId& network,
                                 const std::set<NodeId>& missing) {
  const bool use_all = !has_reachable_backend(service, missing);
  BackendAddresses out;
  for (const ServiceView::Backend& backend : service.backends) {
    const auto addresses = backend.addresses.find(network);
    if (addresses == backend.addresses.end()) continue;
    for (const Ip& ip : addresses->second) {
      if (use_all || !missing.contains(backend.node)) {
        out.usable.push_back(ip);
        out.weighted.insert(out.weighted.end(), backend.weight, ip);
      } else {
        out.missing.push_back(ip);
      }
    }
  }
  return out;
}

}  // namespace shoal::worker
