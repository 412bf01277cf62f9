#include "worker/kernel/uplinks.h"

#include <linux/rtnetlink.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "vxlan/netlink/dump.h"

namespace shoal::worker {
namespace {

// Shoal, Docker, Podman, CNI, LXC and systemd-nspawn use the first four prefixes. The others belong
// to Proxmox, Calico, Cilium and the Kubernetes services of AWS, Google and Azure.
bool has_workload_name(std::string_view name) {
  static constexpr std::array kPrefixes = {"ve",   "vp",  "vh",  "vb-", "fwpr",
                                           "cali", "lxc", "eni", "gke", "azv"};
  return std::ranges::any_of(kPrefixes, [&](const char* each) { return name.starts_with(each); });
}

bool is_workload_port(const vxlan::Link& link) {
  return link.kind == vxlan::LinkKind::kTun ||
         (link.kind == vxlan::LinkKind::kVeth && has_workload_name(link.name));
}

bool is_named_by_shoal(std::string_view name) { return name.starts_with("shoal"); }

Result<std::vector<LinkRoute>> dump_next_hops(vxlan::NetlinkSocket& socket) {
  std::vector<LinkRoute> out;
  const auto add = [&](const nlmsghdr* part) {
    if (part->nlmsg_type != RTM_NEWROUTE) return;
    const auto& route = *static_cast<const rtmsg*>(nlmsg_data(part));
    const bool v4 = route.rtm_family == AF_INET;
    if ((!v4 && route.rtm_family != AF_INET6) || route.rtm_type != RTN_UNICAST) return;
    const auto attributes = vxlan::Attributes::of<rtmsg>(part);
    const Prefix to{attributes.ip(RTA_DST).value_or(v4 ? Ip() : Ip::v6({})), route.rtm_dst_len};
    if (const auto link = attributes.number<int32_t>(RTA_OIF)) out.push_back({*link, to});
    const nlattr* const hops = attributes.find(RTA_MULTIPATH);
    const size_t size = hops == nullptr ? 0 : static_cast<size_t>(nla_len(hops));
    rtnexthop hop{};
    for (size_t at = 0; at + sizeof hop <= size; at += std::max<size_t>(hop.rtnh_len, sizeof hop)) {
      std::memcpy(&hop, static_cast<const char*>(nla_data(hops)) + at, sizeof hop);
      out.push_back({hop.rtnh_ifindex, to});
    }
  };
  vxlan::Message message(RTM_GETROUTE, 0, rtmsg{});
  SHOAL_TRY(socket.dump(message, "list routes", add, [&] { out.clear(); }));
  return out;
}

}  // namespace

bool is_runtime_bridge(std::string_view name) {
  for (const char* prefix : {"docker", "podman", "cni", "virbr", "lxcbr", "lxdbr", "incusbr"}) {
    if (name.starts_with(prefix)) return true;
  }
  // Docker's, with twelve digits of the network's id.
  return name.starts_with("br-") && name.size() == 15 &&
         name.find_first_not_of("0123456789abcdef", 3) == name.npos;
}

std::set<std::string> find_uplinks(const std::vector<vxlan::Link>& links,
                                   const std::vector<LinkRoute>& routes,
                                   const std::set<Ip>& peers) {
  using enum vxlan::LinkKind;
  std::set<int> to_peers;
  std::set<int> to_subnets;
  for (const auto& [link, to] : routes) {
    if (to.ip.is_link_local()) continue;
    const auto peer = peers.lower_bound(to.first());
    if (to.length == 0 || (peer != peers.end() && to.contains(*peer))) to_peers.insert(link);
    if (to.first() != to.last()) to_subnets.insert(link);
  }
  std::set<std::string> wired;
  for (const vxlan::Link& link : links) {
    if (link.port && !is_workload_port(link)) wired.insert(link.port->bridge);
  }
  const auto leads_out = [&](const vxlan::Link& link) {
    if (link.kind == kBridge) {
      return !is_runtime_bridge(link.name) &&
             (to_peers.contains(link.index) || wired.contains(link.name));
    }
    if (link.kind != kVeth) return link.kind == kMacvlan || link.kind == kIpvlan;
    return to_peers.contains(link.index) || to_subnets.contains(link.index) ||
           !has_workload_name(link.name);
  };
  std::set<std::string> out;
  for (const vxlan::Link& link : links) {
    // The packets of a bridge's port reach the host through the bridge.
    if (link.port || vxlan::carries_mark(link) || is_named_by_shoal(link.name)) continue;
    if (leads_out(link)) out.insert(link.name);
  }
  return out;
}

bool UplinkWatch::kernel_changed() {
  const vxlan::Notifications notified = monitor_->read();
  return notified.lost || std::ranges::any_of(notified.all, [&](const vxlan::Notification& each) {
           if (each.kind != vxlan::Notification::Kind::kLink) return true;
           return names_.contains(each.name) ||
                  !(has_workload_name(each.name) || is_runtime_bridge(each.name) ||
                    is_named_by_shoal(each.name));
         });
}

Status UplinkWatch::refresh(const std::set<Ip>& peers) {
  if (!monitor_) {
    monitor_.emplace(SHOAL_TRY(vxlan::NetlinkMonitor::open(
        host_, {RTNLGRP_LINK, RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV6_ROUTE})));
  }
  if (!kernel_changed() && peers_ == peers) return ok_status();
  peers_.reset();
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(host_));
  const std::vector<vxlan::Link> links = SHOAL_TRY(vxlan::dump_links(socket));
  names_ = find_uplinks(links, SHOAL_TRY(dump_next_hops(socket)), peers);
  peers_ = peers;
  return ok_status();
}

}  // namespace shoal::worker
