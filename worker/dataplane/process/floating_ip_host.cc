#include "worker/dataplane/process/floating_ip_host.h"

#include <linux/rtnetlink.h>

#include "base/runtime/log.h"
#include "base/runtime/thread_start.h"
#include "vxlan/filter/elements.h"
#include "vxlan/netlink/dump.h"

namespace shoal::worker::dataplane {
namespace {

bool is_host_address_in(const Prefix& subnet, const Ip& ip) {
  if (!subnet.contains(ip) || subnet.length == ip.bits()) return false;
  // RFC 3021: a subnet of two addresses reserves none.
  if (subnet.length + 1 == ip.bits()) return true;
  return ip != subnet.first() && (ip.is_v6() || ip != subnet.last());
}

Status forget_untranslated_udp(const Ip& address) {
  vxlan::NetfilterSocket socket = SHOAL_TRY(vxlan::NetfilterSocket::open_here());
  for (const vxlan::LedFlow& flow : SHOAL_TRY(socket.all_flows())) {
    if (flow.protocol != vxlan::nft::kUdp || flow.asked != address || flow.answered != address)
      continue;
    SHOAL_TRY(socket.forget(flow));
  }
  return ok_status();
}

}  // namespace

Result<FloatingIpHost> FloatingIpHost::open() {
  auto socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  auto monitor = SHOAL_TRY(
      vxlan::NetlinkMonitor::open_here({RTNLGRP_LINK, RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV6_IFADDR}));
  return FloatingIpHost(std::move(socket), std::move(monitor));
}

bool FloatingIpHost::take_changed() {
  if (!monitor_.drain()) return false;
  macs_.reset();
  return true;
}

Status FloatingIpHost::scan() {
  addresses_ = SHOAL_TRY(vxlan::dump_host_addresses(socket_));
  return ok_status();
}

Result<FloatingIpHost::Place> FloatingIpHost::place_of(const Ip& address, int current) {
  Place place;
  int held_on = 0;
  for (const vxlan::HostAddress& each : addresses_) {
    if (each.prefix.ip != address) continue;
    if (each.floating) held_on = each.link;
    place.own = place.own || !each.floating;
  }
  if (place.own) return place;
  const int preferred = current != 0 ? current : held_on;
  for (const vxlan::HostAddress& each : addresses_) {
    if (!is_host_address_in(each.prefix, address)) continue;
    if (place.link && each.link != preferred) continue;
    Result<vxlan::Link> link = vxlan::get_link(socket_, each.link);
    if (!link && link.error().code != ErrorClass::kNotFound) return link.error();
    if (link && link->up && link->running && !link->mac.is_zero() && !vxlan::carries_mark(*link)) {
      place.link = *std::move(link);
    }
  }
  place.held = place.link && place.link->index == held_on;
  return place;
}

void FloatingIpHost::restart_udp_flows(const Ip& address) {
  constexpr size_t kMaxQueued = 256;
  const auto start = [this] { conntrack_ = std::make_unique<WorkThread>("shoal-conntrack"); };
  if (!conntrack_ && !try_start_thread(start)) return;
  if (conntrack_->queued() >= kMaxQueued) return;
  conntrack_->post([address] {
    const Status done = forget_untranslated_udp(address);
    if (done) return;
    log::warn("floating_ip", "cannot delete stale conntrack entries address={} error={}",
              address.str(), done.error().message);
  });
}

bool FloatingIpHost::has_mac(const Mac& mac) {
  if (!macs_) {
    const Result<std::vector<vxlan::Link>> links = vxlan::dump_links(socket_);
    if (!links) return false;
    macs_.emplace();
    for (const vxlan::Link& link : *links) macs_->insert(link.mac);
  }
  return macs_->contains(mac);
}

}  // namespace shoal::worker::dataplane
