#include "worker/overlay/attach/link_removal.h"

#include <linux/rtnetlink.h>

#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/message.h"

namespace shoal::worker {

void remove_links_together(vxlan::NetlinkSocket& overlay, const vxlan::Plan& plan) {
  // Other programs use small group numbers. The first link's index makes the number unique.
  constexpr uint32_t kGroupBase = 0x53000000;
  uint32_t group = 0;
  std::vector<vxlan::Message> joins;
  for (const vxlan::Op& op : plan) {
    const auto* const removal = std::get_if<vxlan::DeleteLink>(&op.action);
    if (removal == nullptr || op.place != vxlan::Place::kOverlay || removal->index == 0) break;
    if (group == 0) group = kGroupBase | static_cast<uint32_t>(removal->index);
    ifinfomsg header{};
    header.ifi_index = removal->index;
    joins.emplace_back(RTM_SETLINK, 0, header).put_u32(IFLA_GROUP, group);
  }
  if (joins.size() < 2) return;
  overlay.batch(joins);
  vxlan::Message removal(RTM_DELLINK, 0, ifinfomsg{});
  removal.put_u32(IFLA_GROUP, group);
  (void)overlay.request(removal, "remove interfaces");
}

Result<size_t> remove_ports(vxlan::NetlinkSocket& overlay,
                            const std::vector<EndpointId>& endpoints) {
  vxlan::Plan plan;
  for (const EndpointId& id : endpoints) {
    const Result<vxlan::Link> port = vxlan::get_link(overlay, vxlan::port_name(id));
    if (!port && port.error().code == ErrorClass::kNotFound) continue;
    if (!port) return port.error();
    plan.push_back({vxlan::Place::kOverlay, vxlan::DeleteLink{port->name, port->index}});
  }
  remove_links_together(overlay, plan);
  SHOAL_TRY(vxlan::apply(plan, {.overlay = &overlay}));
  return plan.size();
}

Status remove_marked_links(vxlan::NetlinkSocket& overlay) {
  vxlan::Plan plan;
  for (const vxlan::Link& link : SHOAL_TRY(vxlan::dump_links(overlay))) {
    if (!vxlan::carries_mark(link)) continue;
    plan.push_back({vxlan::Place::kOverlay, vxlan::DeleteLink{link.name, link.index}});
  }
  remove_links_together(overlay, plan);
  return vxlan::apply(plan, {.overlay = &overlay});
}

}  // namespace shoal::worker
