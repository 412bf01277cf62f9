#include "worker/service/floating_ip/stale_holders.h"

#include <algorithm>

namespace shoal::worker {

StaleHolders::Tables StaleHolders::tables_of(const ServiceView& service) {
  Tables out{{}, service.ports};
  for (const ServiceView::Backend& backend : service.backends) {
    if (!backend.withdrawn) out.tasks.push_back(backend.task);
  }
  std::sort(out.tasks.begin(), out.tasks.end());
  std::sort(out.ports.begin(), out.ports.end());
  return out;
}

std::set<Ip> StaleHolders::update(const std::vector<const ServiceView*>& services,
                                  const std::vector<FloatingIpStatus>& statuses,
                                  const PeerLiveness& liveness) {
  std::map<Ip, Frozen> before = std::exchange(frozen_, {});
  for (const FloatingIpStatus& status : statuses) {
    Frozen& frozen = before[status.address];
    // During a takeover the address has no holder, and the stale one is still a candidate.
    if (!status.holder.empty() && status.holder != frozen.holder) frozen = {status.holder};
    if (liveness.daemon_failed(frozen.holder)) frozen_.emplace(status.address, std::move(frozen));
  }
  std::set<Ip> out;
  for (const ServiceView* service : services) {
    for (const Ip& address : service->floating) {
      const auto frozen = frozen_.find(address);
      if (frozen == frozen_.end()) continue;
      const Tables now = tables_of(*service);
      const Tables& known = frozen->second.services.try_emplace(service->id, now).first->second;
      if (!std::includes(now.tasks.begin(), now.tasks.end(), known.tasks.begin(),
                         known.tasks.end()) ||
          !std::includes(known.ports.begin(), known.ports.end(), now.ports.begin(),
                         now.ports.end())) {
        out.insert(address);
      }
    }
  }
  return out;
}

}  // namespace shoal::worker
