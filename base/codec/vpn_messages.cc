#include "base/codec/vpn_messages.h"

#include <algorithm>

#include "base/types/overlay_client.h"

namespace shoal {
namespace {

constexpr uint8_t kVpnVersion = 1;
constexpr size_t kMaxVpnName = 1024;

Error malformed_vpn_frame() { return data_loss("the other end sent a malformed frame"); }

}  // namespace

Bytes encode_vpn_open(const VpnOpen& open) {
  ByteWriter out;
  out.u8(kVpnVersion);
  out.text(open.network);
  out.text(open.name);
  out.text(open.hostname);
  out.u64(open.session);
  return out.take();
}

// A later release may append fields to either message.
Result<VpnOpen> decode_vpn_open(ByteView payload) {
  ByteReader in(payload);
  if (in.u8() != kVpnVersion) {
    return unimplemented("the daemon is older than this command: upgrade the node");
  }
  VpnOpen open{in.text(kMaxVpnName), in.text(kMaxVpnName), in.text(kMaxVpnName), in.u64()};
  if (!in.ok()) return invalid_argument("the request is malformed, or a name in it is too long");
  return open;
}

Bytes encode_vpn_state(const VpnState& state) {
  ByteWriter out;
  out.text(state.network_id);
  out.text(state.network_name);
  out.text(state.endpoint_name);
  out.u32(state.mtu);
  out.u16(static_cast<uint16_t>(state.subnets.size()));
  for (const Prefix& subnet : state.subnets) {
    out.ip(subnet.ip);
    out.u8(subnet.length);
  }
  out.ip(state.name_server.value_or(Ip()));
  out.text(state.records);
  return out.take();
}

Result<VpnState> decode_vpn_state(ByteView payload) {
  ByteReader in(payload);
  VpnState state{in.text(kMaxVpnName), in.text(kMaxVpnName), in.text(kMaxVpnName), in.u32()};
  for (uint16_t left = in.u16(); left > 0 && in.ok(); --left) {
    const Prefix subnet{in.ip(), in.u8()};
    if (subnet.length > subnet.ip.bits()) return malformed_vpn_frame();
    state.subnets.push_back(subnet.network());
  }
  if (const Ip server = in.ip(); !server.is_unspecified()) state.name_server = server;
  state.records = in.text(kMaxVpnFrame);
  if (!in.ok()) return malformed_vpn_frame();
  return state;
}

bool is_for_vpn_client(ByteView packet) {
  constexpr size_t kVirtioHeader = 10;
  constexpr size_t kDestination4 = 16;
  constexpr size_t kDestination6 = 24;
  if (packet.size() <= kVirtioHeader) return false;
  const bool is_v4 = packet[kVirtioHeader] >> 4U == 4;
  const Ip own = client_address(is_v4 ? Family::kV4 : Family::kV6);
  const size_t offset = kVirtioHeader + (is_v4 ? kDestination4 : kDestination6);
  return packet.size() >= offset + own.bytes().size() &&
         std::ranges::equal(packet.subspan(offset, own.bytes().size()), own.bytes());
}

}  // namespace shoal
