// The messages of the floating IP part, and the frames that it exchanges on the LAN
// (docs/protocol/dataplane.md).
#pragma once

#include <array>
#include <map>
#include <optional>
#include <vector>

#include "worker/dataplane/wire/payload.h"
#include "worker/service/floating_ip/election.h"
#include "worker/service/floating_ip/status.h"

namespace shoal::worker::dataplane {

// Each address needs two descriptors in a request.
inline constexpr size_t kMaxFloatingIps = kMaxDescriptors / 2;
// IEEE 802's first EtherType for local use.
inline constexpr uint16_t kClaimEtherType = 0x88b5;

// The only request. It replaces all addresses. The part answers with an event, as after every
// change, which holds a std::vector<FloatingIpStatus>.
struct SetFloatingIps {
  ClusterId cluster;
  NodeId self;
  std::map<Ip, FloatingIpCandidacy> addresses;
  // The request carries the two sockets of open_floating_ip_sockets() for each of these.
  std::vector<Ip> with_sockets;
};

struct ClaimFrame {
  ClusterId cluster;
  Ip address;
  FloatingIpClaim claim;

  friend bool operator==(const ClaimFrame&, const ClaimFrame&) = default;
};

// Both handle a whole Ethernet frame.
Bytes encode_claim_frame(const ClaimFrame& frame, const Mac& source);
std::optional<ClaimFrame> parse_claim_frame(ByteView bytes);

// Returns unbound packet sockets for the claims about `address`, and for ARP or ND in its name.
// Their filters are locked, so the data plane process cannot read other traffic with them.
Result<std::array<UniqueFd, 2>> open_floating_ip_sockets(const Ip& address);

}  // namespace shoal::worker::dataplane
