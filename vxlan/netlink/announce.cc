#include "vxlan/netlink/announce.h"

#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/codec/bytes.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::vxlan {
namespace {

constexpr uint8_t kArpRequest = 1;
constexpr uint8_t kArpReply = 2;
constexpr uint8_t kIcmpV6 = 58;
constexpr uint8_t kNeighborSolicitation = 135;
constexpr uint8_t kNeighbourAdvertisement = 136;
constexpr uint8_t kOverride = 0x20;
constexpr uint8_t kTargetLinkLayerAddress = 2;
constexpr uint8_t kNeighbourHopLimit = 255;  // receivers drop what was routed (RFC 4861, 7.1.2)

using Frame = std::vector<uint8_t>;

void append(Frame& frame, std::initializer_list<uint8_t> bytes) {
  frame.insert(frame.end(), bytes);
}
template <typename Bytes>
void append_all(Frame& frame, const Bytes& bytes) {
  frame.insert(frame.end(), bytes.begin(), bytes.end());
}

uint16_t add_up(const Frame& bytes) {
  uint32_t sum = 0;
  for (size_t i = 0; i < bytes.size(); ++i) sum += i % 2 == 0 ? bytes[i] << 8 : bytes[i];
  while (sum >> 16 != 0) sum = (sum & 0xffff) + (sum >> 16);
  return static_cast<uint16_t>(~sum);
}

Frame arp(uint8_t operation, const AddressUser& sender, const AddressUser& target) {
  Frame frame(6, 0xff);
  append_all(frame, sender.mac.bytes());
  append(frame, {0x08, 0x06, 0, 1, 0x08, 0, 6, 4, 0, operation});  // Ethernet, IPv4
  for (const AddressUser& each : {sender, target}) {
    append_all(frame, each.mac.bytes());
    append_all(frame, each.ip.bytes());
  }
  return frame;
}

Frame neighbor_discovery(const AddressUser& sender, const Ip& group, Frame body) {
  const auto length = static_cast<uint8_t>(body.size());
  Frame pseudo;
  append_all(pseudo, sender.ip.bytes());
  append_all(pseudo, group.bytes());
  append(pseudo, {0, 0, 0, length, 0, 0, 0, kIcmpV6});
  append_all(pseudo, body);
  const uint16_t checksum = add_up(pseudo);
  body[2] = static_cast<uint8_t>(checksum >> 8);
  body[3] = static_cast<uint8_t>(checksum);

  Frame frame = {0x33, 0x33};
  append_all(frame, group.bytes().last(4));
  append_all(frame, sender.mac.bytes());
  append(frame, {0x86, 0xdd, 0x60, 0, 0, 0, 0, length, kIcmpV6, kNeighbourHopLimit});
  append_all(frame, sender.ip.bytes());
  append_all(frame, group.bytes());
  append_all(frame, body);
  return frame;
}

Frame advertisement(const Ip& ip, const Mac& mac) {
  const Ip all_nodes = Ip::v6({0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1});
  Frame body = {kNeighbourAdvertisement, 0, 0, 0, kOverride, 0, 0, 0};
  append_all(body, ip.bytes());
  append(body, {kTargetLinkLayerAddress, 1});
  append_all(body, mac.bytes());
  return neighbor_discovery({ip, mac}, all_nodes, std::move(body));
}

Mac read_frame_mac(ByteReader& in) {
  std::array<uint8_t, 6> bytes{};
  std::ranges::copy(in.raw(bytes.size()), bytes.begin());
  return Mac(bytes);
}

}  // namespace

std::vector<uint8_t> render_announcement(const Ip& ip, const Mac& mac) {
  return ip.is_v4() ? arp(kArpReply, {ip, mac}, {ip, mac}) : advertisement(ip, mac);
}

std::vector<uint8_t> render_arp_announcement(const Ip& ip, const Mac& mac) {
  return arp(kArpRequest, {ip, mac}, {ip, Mac()});
}

std::vector<uint8_t> render_probe(const Ip& ip, const Mac& mac) {
  if (ip.is_v4()) return arp(kArpRequest, {Ip(), mac}, {ip, Mac()});
  const auto last = ip.bytes().last(3);
  const Ip solicited_nodes =
      Ip::v6({0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, last[0], last[1], last[2]});
  Frame body = {kNeighborSolicitation, 0, 0, 0, 0, 0, 0, 0};
  append_all(body, ip.bytes());
  return neighbor_discovery({Ip::v6({}), mac}, solicited_nodes, std::move(body));
}

std::optional<AddressUser> parse_address_user(std::span<const uint8_t> frame) {
  ByteReader in(frame);
  in.raw(ETH_ALEN);
  Mac mac = read_frame_mac(in);
  const uint16_t type = in.u16();
  ByteView address;
  if (type == ETH_P_ARP) {
    in.u16();  // the hardware type
    if (in.u16() != ETH_P_IP || in.u8() != ETH_ALEN || in.u8() != 4) return std::nullopt;
    in.u16();  // A request shows its sender's address as well as a reply does.
    mac = read_frame_mac(in);
    address = in.raw(4);
  } else if (type == ETH_P_IPV6) {
    in.raw(6);  // the version, flow and length
    if (in.u8() != kIcmpV6 || in.u8() != kNeighbourHopLimit) return std::nullopt;
    in.raw(32);  // the source and destination
    if (in.u8() != kNeighbourAdvertisement || in.u8() != 0) return std::nullopt;
    in.raw(6);  // the checksum and flags
    address = in.raw(16);
  }
  const Result<Ip> ip = Ip::from_bytes(address);
  if (!in.ok() || !ip || ip->is_unspecified()) return std::nullopt;
  return AddressUser{*ip, mac};
}

Result<UniqueFd> open_announcer_here() {
  // Protocol 0: it receives nothing.
  UniqueFd fd(socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!fd.valid()) return errno_error(errno, "open a packet socket");
  return fd;
}

Status announce(const UniqueFd& announcer, int link_index, const Ip& ip, const Mac& mac) {
  const Frame frame = render_announcement(ip, mac);
  sockaddr_ll target{};
  target.sll_family = AF_PACKET;
  target.sll_ifindex = link_index;
  target.sll_protocol = htons(ip.is_v4() ? ETH_P_ARP : ETH_P_IPV6);
  if (sendto(announcer.get(), frame.data(), frame.size(), 0,
             reinterpret_cast<const sockaddr*>(&target), sizeof target) < 0) {
    return errno_error(errno, "announce " + ip.str());
  }
  return ok_status();
}

}  // namespace shoal::vxlan
