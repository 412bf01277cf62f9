#include "worker/overlay/fastpath/fast_overlay.h"

#include <linux/rtnetlink.h>
#include <netinet/in.h>

#include <cstddef>
#include <cstring>
#include <utility>

#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/dump.h"

namespace shoal::worker {
namespace {

// With the eight digits of the largest VNI, this fills the kernel's 15 characters.
constexpr std::string_view kTransitPrefix = "shoal_f";
constexpr char kTransitInnerName[] = "fast0";
// The pair must never be what limits a packet's size.
constexpr uint32_t kTransitMtu = 65535;

// Returns a link with the index 0 if there is none.
template <typename NameOrIndex>
Result<vxlan::Link> link_or_none(vxlan::NetlinkSocket& socket, const NameOrIndex& which) {
  Result<vxlan::Link> link = vxlan::get_link(socket, which);
  if (!link.ok() && link.error().code == ErrorClass::kNotFound) return vxlan::Link{};
  return link;
}

Status create_transit(FastShared& shared, OverlayHandle& overlay, const std::string& name) {
  // No frame is addressed to either end, so any MAC will do.
  const vxlan::CreateVethPair pair{
      .port = {.name = name, .mtu = kTransitMtu},
      .inside = {.name = kTransitInnerName, .mac = Mac({2, 0, 0, 0, 0, 1}), .mtu = kTransitMtu}};
  return vxlan::apply({{vxlan::Place::kOverlay, pair}},
                      {.overlay = &shared.socket, .endpoint_space = &overlay.space});
}

Status raise_transit(vxlan::NetlinkSocket& socket, const vxlan::NamespaceFd& space,
                     const vxlan::Link& link) {
  if (link.up) return ok_status();
  const vxlan::SetLink no_ipv6{
      .name = link.name, .index = link.index, .inet6 = vxlan::Inet6Config{.disabled = true}};
  const vxlan::SetLink up{.name = link.name, .index = link.index, .up = true};
  return vxlan::apply({{vxlan::Place::kOverlay, no_ipv6}, {vxlan::Place::kOverlay, up}},
                      {.overlay = &socket, .overlay_space = &space});
}

}  // namespace

bool read_changed_links(vxlan::NetlinkMonitor& monitor, std::set<int>& links) {
  static_assert(offsetof(ifinfomsg, ifi_index) == offsetof(ifaddrmsg, ifa_index) &&
                offsetof(tcmsg, tcm_ifindex) == offsetof(ifaddrmsg, ifa_index));
  return monitor.read_each([&](const nlmsghdr* message) {
    if (nlmsg_datalen(message) < static_cast<int>(sizeof(ifaddrmsg))) return;
    links.insert(static_cast<int>(static_cast<const ifaddrmsg*>(nlmsg_data(message))->ifa_index));
  });
}

bool is_transit(const vxlan::Link& link) {
  return link.kind == vxlan::LinkKind::kVeth && link.name.starts_with(kTransitPrefix) &&
         link.name.find_first_not_of("0123456789", kTransitPrefix.size()) == std::string::npos;
}

Status delete_transit(vxlan::NetlinkSocket& socket, const vxlan::Link& link) {
  if (link.kind != vxlan::LinkKind::kVeth) return ok_status();
  return vxlan::apply({{vxlan::Place::kOverlay, vxlan::DeleteLink{link.name, link.index}}},
                      {.overlay = &socket});
}

Status remove_fast_overlay(vxlan::NetlinkSocket& overlay) {
  const vxlan::Link inner = SHOAL_TRY(link_or_none(overlay, std::string(kTransitInnerName)));
  SHOAL_TRY(vxlan::remove_tc_filters(overlay));
  return delete_transit(overlay, inner);
}

FastOverlay::FastOverlay(const OverlayNetwork& network, const vxlan::NamespaceFd& space,
                         vxlan::NetlinkMonitor monitor)
    : network_(network.id),
      vni_(network.vni),
      identity_(space.identity()),
      monitor_(std::move(monitor)) {}

Result<FastOverlay> FastOverlay::open(const OverlayNetwork& network,
                                      const vxlan::NamespaceFd& space) {
  auto monitor = SHOAL_TRY(vxlan::NetlinkMonitor::open(space, {RTNLGRP_LINK, RTNLGRP_TC}));
  return FastOverlay(network, space, std::move(monitor));
}

Status FastOverlay::ensure(FastShared& shared, OverlayHandle& overlay, const WorkerState& state) {
  if (!read_changed_links(monitor_, changed_)) all_changed_ = true;
  if (all_changed_ || changed_.contains(inner_index_)) transit_checked_ = false;
  if (!transit_checked_) SHOAL_TRY(ensure_transit(shared, overlay));
  transit_checked_ = true;
  if (all_changed_) {
    for (const auto& [mac, index] : ports_) changed_.insert(index);
    for (const auto& link : SHOAL_TRY(vxlan::dump_links(overlay.socket))) {
      changed_.insert(link.index);
    }
    all_changed_ = false;
  }
  return check_links(shared, overlay, state);
}

// A pair that an earlier process created is kept, so that its flows lose no packet.
Status FastOverlay::ensure_transit(FastShared& shared, OverlayHandle& overlay) {
  const std::string name = std::string(kTransitPrefix) + std::to_string(vni_.value);
  const std::string inner_name = kTransitInnerName;
  vxlan::Link outer = SHOAL_TRY(link_or_none(shared.socket, name));
  vxlan::Link inner = SHOAL_TRY(link_or_none(overlay.socket, inner_name));
  if (outer.index == 0 || outer.index != inner.peer_index || inner.index != outer.peer_index) {
    SHOAL_TRY(delete_transit(shared.socket, outer));
    SHOAL_TRY(delete_transit(overlay.socket, inner));
    SHOAL_TRY(create_transit(shared, overlay, name));
    outer = SHOAL_TRY(vxlan::get_link(shared.socket, name));
    inner = SHOAL_TRY(vxlan::get_link(overlay.socket, inner_name));
  }
  if (outer.index != transit_.index || inner.index != inner_index_) {
    SHOAL_TRY(load_programs(shared, inner.index));
    transit_ = outer;
    inner_index_ = inner.index;
    all_changed_ = true;
  }
  SHOAL_TRY(vxlan::ensure_tc_filter(shared.socket, outer.index, vxlan::TcHook::kIngress,
                                    shared.transmit));
  SHOAL_TRY(
      vxlan::ensure_tc_filter(overlay.socket, inner.index, vxlan::TcHook::kIngress, deliver_));
  SHOAL_TRY(raise_transit(shared.socket, shared.space, outer));
  return raise_transit(overlay.socket, overlay.space, inner);
}

// The VNI is a constant of each program, so no packet and no map entry can select another network.
Status FastOverlay::load_programs(const FastShared& shared, int inner_index) {
  vxlan::FastParameters parameters = shared.parameters;
  parameters[kFastVni] = key_of(Mac()).vni;
  parameters[kFastTransitIndex] = static_cast<uint32_t>(inner_index);
  encapsulate_ = SHOAL_TRY(vxlan::load_fast_program("encapsulate", parameters));
  deliver_ = SHOAL_TRY(vxlan::load_fast_program("deliver", parameters));
  confirm_received_ = SHOAL_TRY(vxlan::load_fast_program("confirm_received", parameters));
  return ok_status();
}

Status FastOverlay::check_links(FastShared& shared, OverlayHandle& overlay,
                                const WorkerState& state) {
  std::map<std::string, int> ports;
  for (const int index : changed_) {
    const vxlan::Link link = SHOAL_TRY(link_or_none(overlay.socket, index));
    if (link.name == vxlan::kVxlanName) {
      SHOAL_TRY(vxlan::ensure_tc_filter(overlay.socket, index, vxlan::TcHook::kIngress,
                                        confirm_received_));
    } else if (link.name.starts_with(vxlan::kPortPrefix)) {
      ports.emplace(link.name, index);
    } else {
      forget_port(shared, index);
    }
  }
  for (const LocalEndpoint& endpoint : state.local) {
    if (ports.empty()) break;
    if (endpoint.network != network_) continue;
    const auto found = ports.extract(vxlan::port_name(endpoint.id));
    if (found.empty()) continue;
    const int index = found.mapped();
    ports_[endpoint.mac] = index;
    const FastPort port{static_cast<uint32_t>(index), static_cast<uint32_t>(transit_.index)};
    SHOAL_TRY(vxlan::put_fast_port(shared.ports, key_of(endpoint.mac), port));
    SHOAL_TRY(
        vxlan::ensure_tc_filter(overlay.socket, index, vxlan::TcHook::kIngress, encapsulate_));
  }
  // The remaining ports are about to be deleted, or the state is not complete yet.
  changed_.clear();
  for (const auto& [name, index] : ports) {
    forget_port(shared, index);
    changed_.insert(index);
  }
  return ok_status();
}

void FastOverlay::forget_port(const FastShared& shared, int index) {
  std::erase_if(ports_, [&](const auto& port) {
    if (port.second == index) vxlan::erase_fast_port(shared.ports, key_of(port.first));
    return port.second == index;
  });
}

void FastOverlay::forget_ports(const FastShared& shared) {
  for (const auto& [mac, index] : ports_) vxlan::erase_fast_port(shared.ports, key_of(mac));
  ports_.clear();
}

Status FastOverlay::release(FastShared& shared) {
  forget_ports(shared);
  return delete_transit(shared.socket, transit_);
}

FastPortKey FastOverlay::key_of(const Mac& mac) const {
  FastPortKey key{.vni = htonl(vni_.value << 8)};
  std::memcpy(key.mac, mac.bytes().data(), sizeof key.mac);
  return key;
}

}  // namespace shoal::worker
