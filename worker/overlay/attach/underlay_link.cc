#include "worker/overlay/attach/underlay_link.h"

#include <utility>

#include "vxlan/netlink/dump.h"

namespace shoal::worker {

Status UnderlayLink::read(const Ip& address) {
  const int known = std::exchange(index_, 0);
  Result<vxlan::Link> link = not_found("the link is unknown");
  if (known != 0) link = vxlan::get_link(host_, known);
  if (!link.ok()) link = SHOAL_TRY(vxlan::find_link_with_address(host_, address));
  index_ = link->index;
  mtu_ = link->mtu;
  return ok_status();
}

bool UnderlayLink::note(const vxlan::Notifications& notifications) {
  bool concerned = notifications.lost;
  if (notifications.lost) index_ = 0;
  for (const vxlan::Notification& each : notifications.all) {
    const bool address = each.kind == vxlan::Notification::Kind::kAddress;
    if (index_ == 0 ? !address : each.index != index_) continue;
    concerned = true;
    // The data-path address may have moved to another link.
    if (address && each.removed) index_ = 0;
  }
  return concerned;
}

void UnderlayLink::forget() {
  index_ = 0;
  mtu_.reset();
}

}  // namespace shoal::worker
