// The frames of `shoal vpn` (docs/protocol/vpn.md). Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/codec/bytes.h"
#include "base/types/result.h"

namespace shoal {

enum class VpnFrame : uint8_t {
  kPacket = 1,
  kPing = 2,
  kState = 3,
  kEnd = 4,      // a CallStatus with an error (call_frame.h)
  kOpen = 0x56,  // This byte tells the protocol from the others on the daemon's socket.
};

// The names of a large overlay must fit.
inline constexpr size_t kMaxVpnFrame = 32U << 20;

struct VpnOpen {
  std::string network;
  std::string name;      // of the endpoint; if it is empty, the daemon derives one from `hostname`
  std::string hostname;  // of the client
  uint64_t session = 0;  // A command sends the same random number when it reconnects.

  friend bool operator==(const VpnOpen&, const VpnOpen&) = default;
};

struct VpnState {
  std::string network_id;
  std::string network_name;
  std::string endpoint_name;
  uint32_t mtu = 0;
  std::vector<Prefix> subnets;
  std::optional<Ip> name_server;  // This and the next are those of OverlayNames.
  std::string records;

  friend bool operator==(const VpnState&, const VpnState&) = default;
};

Bytes encode_vpn_open(const VpnOpen& open);
Result<VpnOpen> decode_vpn_open(ByteView payload);
Bytes encode_vpn_state(const VpnState& state);
Result<VpnState> decode_vpn_state(ByteView payload);

// Returns whether the payload of a kPacket goes to the client itself. The client takes no other,
// so even a compromised node cannot route through it.
bool is_for_vpn_client(ByteView packet);

}  // namespace shoal
