#include "worker/overlay/lan/floating_plan.h"

#include <algorithm>
#include <set>

namespace shoal::worker {

vxlan::Plan plan_displaced(const std::vector<FloatingAddress>& holders,
                           const vxlan::DesiredOverlay& wanted, const vxlan::NamespaceState& seen) {
  std::set<Ip> local;
  std::set<Mac> virtual_macs;
  for (const FloatingAddress& holder : holders) {
    if (holder.local) local.insert(holder.address);
    if (holder.mac != holder.endpoint_mac) virtual_macs.insert(holder.mac);
  }
  vxlan::Plan plan;
  for (const vxlan::Neigh& neigh : seen.neighs) {
    if (!local.contains(neigh.ip)) continue;
    plan.push_back({vxlan::Place::kOverlay, vxlan::DeleteNeigh{neigh}});
  }
  for (const vxlan::Fdb& fdb : seen.fdb) {
    if (!virtual_macs.contains(fdb.mac)) continue;
    if (std::ranges::find(wanted.space.fdb, fdb) != wanted.space.fdb.end()) continue;
    plan.push_back({vxlan::Place::kOverlay, vxlan::DeleteFdb{fdb}});
  }
  return plan;
}

}  // namespace shoal::worker
