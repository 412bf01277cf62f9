// The messages of versions 2 and 3. A session seals them like its control packets. They measure
// paths, exchange addresses, and carry key exchange packets through a relay.
// docs/protocol/relays.md draws the bytes.
#pragma once

#include <optional>
#include <variant>
#include <vector>

#include "base/codec/bytes.h"
#include "vxlan/crypt/noise.h"

namespace shoal::vxlan {

// Asks for a PathReply on the path by which it arrives. Only the sender interprets the fields.
struct PathProbe {
  uint32_t path = 0;
  uint64_t time = 0;

  friend bool operator==(const PathProbe&, const PathProbe&) = default;
};

struct PathReply {
  PathProbe probe;
  std::optional<HostPort> observed;  // the source of a probe that came directly

  friend bool operator==(const PathReply&, const PathReply&) = default;
};

// The addresses at which the sender may be reached directly.
struct AddressOffer {
  static constexpr size_t kMaxAddresses = 4;
  struct Address {
    HostPort address;
    bool local = false;  // It is the sender's own, and not its router's.

    friend bool operator==(const Address&, const Address&) = default;
  };

  bool is_answer = false;  // to the receiver's offer
  std::vector<Address> addresses;

  friend bool operator==(const AddressOffer&, const AddressOffer&) = default;
};

// A key exchange packet on its way to a relay, or from one.
struct RelayEnvelope {
  bool from_relay = false;
  PublicKey peer{};  // to a relay: the destination; from a relay: the source
  Bytes packet;

  friend bool operator==(const RelayEnvelope&, const RelayEnvelope&) = default;
};

// Tests whether a path carries datagrams of a size. The reply is just as large.
struct SizeProbe {
  static constexpr size_t kUnpadded = 7;

  bool is_reply = false;
  uint32_t search = 0;  // Only the sender interprets it.
  uint16_t size = 0;    // of the datagram, which includes an envelope
  size_t padding = 0;

  friend bool operator==(const SizeProbe&, const SizeProbe&) = default;
};

using TunnelMessage = std::variant<PathProbe, PathReply, AddressOffer, RelayEnvelope, SizeProbe>;

Bytes encode_message(const TunnelMessage& message);
// Returns nothing for a malformed message or an unknown kind.
std::optional<TunnelMessage> decode_message(ByteView bytes);

}  // namespace shoal::vxlan
