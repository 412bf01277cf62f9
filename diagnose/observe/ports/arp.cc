#include "diagnose/observe/ports/arp.h"

#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <thread>

#include "base/codec/bytes.h"
#include "base/runtime/unique_fd.h"
#include "diagnose/observe/kernel_lookups.h"
#include "vxlan/netlink/dump.h"

namespace shoal::diagnose {
namespace {

constexpr int kArpProbes = 2;
constexpr std::chrono::milliseconds kArpWait{50};
constexpr int kMaxArpReads = 4096;
constexpr uint64_t kArpRequestHead = 0x0001'0800'0604'0001;  // Ethernet, IPv4, their sizes, request
constexpr uint64_t kArpReplyHead = kArpRequestHead + 1;

std::optional<vxlan::Link> arp_link_of(vxlan::NetlinkSocket& socket, const Ip& address) {
  if (!address.is_v4() || address.is_loopback()) return std::nullopt;
  const Result<RouteAnswer> route = look_up_route(socket, {address});
  if (!route || route->gateway) return std::nullopt;
  const Result<vxlan::Link> link = route->local ? vxlan::find_link_with_address(socket, address)
                                                : vxlan::get_link(socket, route->link);
  return link && !link->mac.is_zero() ? std::optional(*link) : std::nullopt;
}

std::set<Mac> own_and_router_macs(vxlan::NetlinkSocket& socket,
                                  const std::vector<vxlan::Link>& links) {
  std::set<Mac> out;
  for (const vxlan::Link& link : links) out.insert(link.mac);
  // Only the default route covers this address of RFC 5737. Nothing is sent to it.
  const Result<RouteAnswer> route = look_up_route(socket, {Ip::v4({192, 0, 2, 1})});
  const std::optional<Ip> gateway = route ? route->gateway : std::nullopt;
  if (!gateway) return out;
  const auto router = look_up_neighbor(socket, route->link, *gateway);
  if (const std::optional<Mac> mac = router ? router->mac : std::nullopt) out.insert(*mac);
  return out;
}

void send_arp_probe(const UniqueFd& fd, int link, const AddressClaims& claims) {
  ByteWriter probe;
  probe.u64(kArpRequestHead);
  probe.raw(claims.own_mac.bytes());
  probe.raw(std::array<uint8_t, 10>{});  // the sender's address and the target's MAC
  probe.raw(claims.address.bytes());
  const Bytes bytes = probe.take();
  sockaddr_ll to{AF_PACKET, htons(ETH_P_ARP), link, 0, 0, ETH_ALEN};
  std::fill_n(to.sll_addr, ETH_ALEN, 0xff);
  sendto(fd.get(), bytes.data(), bytes.size(), 0, reinterpret_cast<sockaddr*>(&to), sizeof to);
}

}  // namespace

std::vector<AddressClaims> find_address_claims(const std::vector<Ip>& addresses) {
  std::vector<AddressClaims> out;
  out.reserve(addresses.size());
  for (const Ip& address : addresses) out.push_back({address});
  Result<vxlan::NetlinkSocket> routes = vxlan::NetlinkSocket::open_here();
  const UniqueFd fd(socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, htons(ETH_P_ARP)));
  if (!routes || !fd.valid()) return out;
  std::vector<int> indices(out.size());
  for (size_t i = 0; i < out.size(); ++i) {
    const std::optional<vxlan::Link> link = arp_link_of(*routes, out[i].address);
    if (!link) continue;
    indices[i] = link->index;
    out[i].interface = link->name;
    out[i].own_mac = link->mac;
  }
  const Result<std::vector<vxlan::Link>> links = vxlan::dump_links(*routes);
  if (!links || std::ranges::all_of(indices, [](int index) { return index == 0; })) return out;
  for (int round = 0; round < kArpProbes; ++round) {
    for (size_t i = 0; i < out.size(); ++i) {
      if (indices[i] != 0) send_arp_probe(fd, indices[i], out[i]);
    }
    std::this_thread::sleep_for(kArpWait);
  }

  const std::set<Mac> ignored = own_and_router_macs(*routes, *links);
  for (int reads = 0; reads < kMaxArpReads; ++reads) {
    std::array<uint8_t, 28> packet{};
    sockaddr_ll from{};
    socklen_t size = sizeof from;
    if (recvfrom(fd.get(), packet.data(), packet.size(), 0, reinterpret_cast<sockaddr*>(&from),
                 &size) < 0) {
      break;
    }
    ByteReader in(packet);
    if (in.u64() != kArpReplyHead) continue;
    std::array<uint8_t, ETH_ALEN> mac{};
    std::ranges::copy(in.raw(mac.size()), mac.begin());
    const Ip address = Ip::v4(in.u32());
    if (ignored.contains(Mac(mac))) continue;
    for (size_t i = 0; i < out.size(); ++i) {
      if (indices[i] == from.sll_ifindex && out[i].address == address) out[i].others.emplace(mac);
    }
  }
  return out;
}

}  // namespace shoal::diagnose
