#include "worker/types/siblings.h"

#include <algorithm>

namespace shoal::worker {

void share_routes(const Siblings& siblings, vxlan::DesiredEndpoint& endpoint) {
  if (siblings.ips.empty()) return;
  std::erase_if(endpoint.subnets, [&](const Prefix& subnet) {
    const auto is_inside = [&](const Ip& ip) { return subnet.contains(ip); };
    return !siblings.is_first || std::ranges::any_of(siblings.ips, is_inside);
  });
  // The larger of this value and the namespace's applies, and 2 is the loose check. The user's own
  // sysctls are set later.
  endpoint.sysctls.insert(endpoint.sysctls.begin(), {"ipv4", "conf", "rp_filter", "2"});
}

}  // namespace shoal::worker
