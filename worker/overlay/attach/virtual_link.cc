#include "worker/overlay/attach/virtual_link.h"

#include <linux/neighbour.h>
#include <linux/rtnetlink.h>

#include <algorithm>
#include <set>

#include "model/nat.h"
#include "vxlan/filter/filter.h"
#include "vxlan/filter/virtual_table.h"
#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/marked_route.h"
#include "vxlan/netlink/message.h"

namespace shoal::worker {
namespace {

// A VPN's default route must not take the virtual addresses. Tailscale's rules begin at 5210.
constexpr uint32_t kVirtualRulePriority = 5200;

vxlan::PolicyRule virtual_rule() {
  return {.priority = kVirtualRulePriority,
          .target = vxlan::kMainTable,
          .to = manager::virtual_range()};
}

Status sync_virtual_rule(vxlan::NetlinkSocket& socket, bool wanted) {
  const std::vector<vxlan::PolicyRule> rules(wanted ? 1 : 0, virtual_rule());
  const auto is_own = [](const vxlan::PolicyRule& rule) { return rule == virtual_rule(); };
  const std::vector<vxlan::PolicyRule> present = SHOAL_TRY(vxlan::dump_rules(socket));
  SHOAL_TRY(vxlan::sync_rules(socket, present, rules, is_own));
  return ok_status();
}

Result<std::map<Ip, Mac>> permanent_neighbors(vxlan::NetlinkSocket& socket, int link) {
  std::map<Ip, Mac> out;
  vxlan::Message request(RTM_GETNEIGH, 0, ndmsg{.ndm_family = AF_INET});
  const auto take = [&](const nlmsghdr* part) {
    if (part->nlmsg_type != RTM_NEWNEIGH) return;
    const auto& header = *static_cast<const ndmsg*>(nlmsg_data(part));
    if (header.ndm_ifindex != link || (header.ndm_state & NUD_PERMANENT) == 0) return;
    const auto attributes = vxlan::Attributes::of<ndmsg>(part);
    if (const std::optional<Ip> ip = attributes.ip(NDA_DST)) {
      out[*ip] = attributes.mac(NDA_LLADDR).value_or(Mac());
    }
  };
  SHOAL_TRY(socket.dump(request, "list neighbors", take, [&] { out.clear(); }));
  return out;
}

}  // namespace

void VirtualLink::prune(const WorkerState& state, std::vector<Error>& problems) {
  if (state.site.virtual_address || removed_) return;
  // A node that has lost its cache does not know yet whether it needs the device.
  if (!state.complete && !installed_) return;
  installed_.reset();
  const Status done = remove();
  removed_ = done.ok();
  if (!done) problems.push_back(done.error().wrap("cannot remove this node's virtual address"));
}

Status VirtualLink::remove() {
  tunnel_.release(host_.identity());
  const Result<vxlan::Link> link = vxlan::get_link(socket_, std::string(kVirtualLinkName));
  if (link && link->kind == vxlan::LinkKind::kTun) {
    const vxlan::Op removal{.action = vxlan::DeleteLink{link->name, link->index}};
    SHOAL_TRY(vxlan::apply({removal}, {.overlay = &socket_}));
  }
  SHOAL_TRY(sync_virtual_rule(socket_, false));
  // A kernel without nftables has no table to remove.
  const auto listed = vxlan::list_rules(host_, std::span(&vxlan::kVirtualTable, 1));
  if (!listed || listed->empty()) return ok_status();
  return vxlan::remove_table(host_, vxlan::kVirtualTable);
}

void VirtualLink::ensure(const WorkerState& state, const Status& tunnel, bool look,
                         std::vector<Error>& problems) {
  if (!state.site.virtual_address) return;
  removed_ = false;
  if (!tunnel) return problems.push_back(tunnel.error());
  if (look || link_mtu_ == 0) {
    constexpr uint32_t kEthernetMtu = 1500;
    const auto link = vxlan::find_link_with_address(socket_, state.data_path_address);
    link_mtu_ = link ? link->mtu : kEthernetMtu;
    for (const auto& [vtep, mtu] : tunnel_.narrow_paths()) link_mtu_ = std::min(link_mtu_, mtu);
  }
  Inputs wanted{state.data_path_address, state.site, state.tunnel_hosts, link_mtu_,
                state.gossip_port};
  // The data plane process may have been replaced.
  if (!look && installed_ == wanted && tunnel_.has_table(host_.identity())) return;
  installed_.reset();
  const Status done = install(*plan_virtual_network(state, link_mtu_), state.gossip_port);
  if (done) {
    installed_ = std::move(wanted);
  } else {
    problems.push_back(done.error().wrap("cannot set up the virtual address for nodes behind NAT"));
  }
}

Status VirtualLink::install(const VirtualNetwork& network, uint16_t gossip_port) {
  const std::string name(kVirtualLinkName);
  vxlan::nft::Table table =
      vxlan::render_virtual_table(name, manager::virtual_range(), gossip_port);
  if (!SHOAL_TRY(vxlan::has_table(host_, table))) {
    SHOAL_TRY(vxlan::run_rules(host_, vxlan::nft::Transaction::replacing(std::move(table)), {}));
  }
  SHOAL_TRY(sync_virtual_rule(socket_, true));
  Result<vxlan::Link> link = vxlan::get_link(socket_, name);
  if (!link || link->mtu != network.tunnel.mtu) {
    SHOAL_TRY(tunnel_.make_device(network.tunnel, host_));
    link = vxlan::get_link(socket_, name);
  }
  SHOAL_TRY(tunnel_.carry(network.tunnel, host_));
  if (!link) return link.error();
  return configure(network, *link);
}

Status VirtualLink::configure(const VirtualNetwork& network, const vxlan::Link& link) {
  const vxlan::Places places{.overlay = &socket_, .overlay_space = &host_};
  // A new MAC address flushes the neighbors, so it comes first. udev may replace it once.
  if (const Mac mac = virtual_mac(network.address); link.mac != mac || !link.up) {
    const vxlan::SetLink change{.name = link.name,
                                .index = link.index,
                                .mac = mac,
                                .inet6 = vxlan::Inet6Config{true},
                                .up = true};
    SHOAL_TRY(vxlan::apply({{.action = change}}, places));
  }
  vxlan::Plan plan;
  const Prefix own{network.address, manager::virtual_range().length};
  bool has_address = false;
  for (const auto& [index, prefix] : SHOAL_TRY(vxlan::dump_addresses(socket_))) {
    if (index != link.index || !prefix.ip.is_v4()) continue;
    has_address = has_address || prefix == own;
    if (prefix != own) plan.push_back({.action = vxlan::DeleteAddress{{link.name, prefix}}});
  }
  if (!has_address) plan.push_back({.action = vxlan::PutAddress{{link.name, own}}});
  std::map<Ip, Mac> present = SHOAL_TRY(permanent_neighbors(socket_, link.index));
  for (const Ip& ip : network.neighbors) {
    const auto found = present.extract(ip);
    if (!found.empty() && found.mapped() == virtual_mac(ip)) continue;
    plan.push_back({.action = vxlan::PutNeigh{{link.name, ip, virtual_mac(ip)}}});
  }
  for (const auto& [ip, mac] : present) {
    plan.push_back({.action = vxlan::DeleteNeigh{{link.name, ip, mac}}});
  }
  return vxlan::apply(plan, places);
}

}  // namespace shoal::worker
