#include "worker/dataplane/wire/floating_ip.h"

#include <linux/filter.h>
#include <linux/if_ether.h>
#include <netinet/icmp6.h>
#include <sys/socket.h>

#include <cerrno>

#include "vxlan/netlink/announce.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/dataplane/wire/codec.h"

namespace shoal::worker::dataplane {
namespace {

constexpr uint32_t kClaimMagic = 0x73686c66;  // "shlf"

struct FrameField {
  uint16_t width;  // BPF_B, BPF_H or BPF_W
  uint32_t offset;
  uint32_t value;
};

Result<UniqueFd> open_socket_matching(const std::vector<FrameField>& fields) {
  std::vector<sock_filter> program;
  for (size_t i = 0; i < fields.size(); ++i) {
    const FrameField& field = fields[i];
    const auto to_reject = static_cast<uint8_t>(2 * (fields.size() - i) - 1);
    program.push_back({static_cast<uint16_t>(BPF_LD | BPF_ABS | field.width), 0, 0, field.offset});
    program.push_back({BPF_JMP | BPF_JEQ | BPF_K, 0, to_reject, field.value});
  }
  program.push_back({BPF_RET | BPF_K, 0, 0, ETH_FRAME_LEN});
  program.push_back({BPF_RET | BPF_K, 0, 0, 0});
  const sock_fprog filter{static_cast<uint16_t>(program.size()), program.data()};
  const int on = 1;
  UniqueFd fd = SHOAL_TRY(vxlan::open_announcer_here());
  if (setsockopt(fd.get(), SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) != 0 ||
      setsockopt(fd.get(), SOL_SOCKET, SO_LOCK_FILTER, &on, sizeof on) != 0) {
    return vxlan::errno_error(errno, "filter a packet socket");
  }
  return fd;
}

}  // namespace

// Nodes of different releases exchange this frame, so it does not follow the structs' layout.
Bytes encode_claim_frame(const ClaimFrame& frame, const Mac& source) {
  const FloatingIpClaim& claim = frame.claim;
  ByteWriter out;
  out.raw(Bytes(ETH_ALEN, 0xff));
  out.raw(source.bytes());
  out.u16(kClaimEtherType);
  out.u32(kClaimMagic);
  out.ip(frame.address);
  out.raw(as_bytes(frame.cluster.view()));
  out.raw(as_bytes(claim.node.view()));
  out.u8(static_cast<uint8_t>(claim.kind));
  out.u16(claim.fitness.services);
  out.u8(claim.fitness.in_majority ? 1 : 0);
  out.u16(claim.fitness.local);
  out.u8(claim.has_session ? 1 : 0);
  out.raw(claim.user.value_or(Mac()).bytes());
  return out.take();
}

std::optional<ClaimFrame> parse_claim_frame(ByteView bytes) {
  ByteReader in(bytes);
  in.raw(size_t{2} * ETH_ALEN);
  if (in.u16() != kClaimEtherType || in.u32() != kClaimMagic) return std::nullopt;
  ClaimFrame frame;
  FloatingIpClaim& claim = frame.claim;
  frame.address = in.ip();
  const std::string_view cluster = as_text(in.raw(kIdLength));
  const std::string_view node = as_text(in.raw(kIdLength));
  claim.kind = static_cast<FloatingIpClaim::Kind>(in.u8());
  claim.fitness = {in.u16(), in.u8() != 0, in.u16()};
  claim.has_session = in.u8() != 0;
  Mac user;
  read_values(in, user);
  if (!in.ok() || !is_id(cluster) || !is_id(node) || claim.kind > FloatingIpClaim::Kind::kRetire) {
    return std::nullopt;
  }
  frame.cluster = ClusterId(cluster);
  claim.node = NodeId(node);
  if (!user.is_zero()) claim.user = user;
  return frame;
}

Result<std::array<UniqueFd, 2>> open_floating_ip_sockets(const Ip& address) {
  // The filters compare the last four bytes of the address.
  const auto tail = static_cast<uint32_t>(address.number());
  const auto to_tail = static_cast<uint32_t>(address.bytes().size() - 4);
  const std::vector<FrameField> claims = {{BPF_H, 12, kClaimEtherType},
                                          {BPF_W, ETH_HLEN, kClaimMagic},
                                          {BPF_W, ETH_HLEN + 5 + to_tail, tail}};
  const std::vector<FrameField> arp = {{BPF_H, 12, ETH_P_ARP}, {BPF_W, ETH_HLEN + 14, tail}};
  const std::vector<FrameField> nd = {{BPF_H, 12, ETH_P_IPV6},
                                      {BPF_B, ETH_HLEN + 6, IPPROTO_ICMPV6},
                                      {BPF_B, ETH_HLEN + 40, ND_NEIGHBOR_ADVERT},
                                      {BPF_W, ETH_HLEN + 48 + to_tail, tail}};
  std::array<UniqueFd, 2> sockets;
  sockets[0] = SHOAL_TRY(open_socket_matching(claims));
  sockets[1] = SHOAL_TRY(open_socket_matching(address.is_v4() ? arp : nd));
  return sockets;
}

}  // namespace shoal::worker::dataplane
