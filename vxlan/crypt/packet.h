// What nodes send each other about keys, and why something received is dropped. Frames travel in
// records (record.h), which begin otherwise. docs/protocol/tunnel.md draws the bytes. Every packet
// has a size that its type allows or is dropped, so nothing here allocates by what a stranger says.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/codec/bytes.h"
#include "vxlan/crypt/noise.h"
#include "vxlan/crypt/record.h"

namespace shoal::vxlan {

enum class PacketType : uint8_t {
  kInitiation = 1,
  kResponse = 2,
  kCookie = 3,   // a busy responder's: come again with this
  kControl = 4,  // a ping or pong, sealed with a session's keys
  kMessage = 5,  // message.h, sealed with the same keys; since version 2
};

// Why something received was dropped.
enum class TunnelDrop : uint8_t {
  kNone,
  kSize,          // not as long as its type is
  kNotOurs,       // magic or type: not a packet of the tunnel
  kVersion,       // a version this node does not speak
  kMac,           // its sender does not know whom it talks to, or it was damaged
  kBusy,          // too many initiations: answered by a cookie
  kRateLimited,   // with a cookie, and still too many from one address
  kUnknownIndex,  // no such session or handshake here (any more)
  kForged,        // does not open, or says what no node does
  kUnknownPeer,   // authentic, but of no peer of this node: a stranger, or one that was removed
  kReplayed,      // seen before, or too old to tell
  kCrossed,       // the peer's initiation met ours, and ours goes first
  kCount
};
std::string_view to_string(TunnelDrop drop);

inline constexpr size_t kMacSize = 16;
using Mac16 = std::array<uint8_t, kMacSize>;

// Handshakes always use this protocol version. They negotiate the version of the session.
inline constexpr uint8_t kBaseTunnelVersion = 1;
// A peer that speaks only older versions gets no session.
inline constexpr uint8_t kOldestTunnelVersion = 3;
// The newest protocol version that this program speaks. The handshake can express up to 16.
uint8_t newest_tunnel_version();

// magic 2, version 1, type 1, index 4: how every packet begins.
inline constexpr size_t kTunnelHeader = 8;
inline constexpr size_t kTimestampSize = 8;
inline constexpr size_t kIndexSize = 4;  // but no number above kMaxSession
inline constexpr size_t kTermsSize = 2;

// Offsets of what comes after the header, and sizes.
inline constexpr size_t kInitiationPayload = kTimestampSize + kTermsSize;
inline constexpr size_t kInitiationNoise = kNoiseFirstOverhead + kInitiationPayload;
inline constexpr size_t kInitiationSize = kTunnelHeader + kInitiationNoise + 2 * kMacSize;
inline constexpr size_t kResponsePayload = kIndexSize + kTermsSize;
inline constexpr size_t kResponseNoise = kNoiseSecondOverhead + kResponsePayload;
inline constexpr size_t kResponseSize = kTunnelHeader + kResponseNoise + kMacSize;
inline constexpr size_t kCookieNonce = 24;
inline constexpr size_t kCookieSize = kTunnelHeader + kCookieNonce + kMacSize + crypto::kTagSize;
inline constexpr size_t kCounterSize = 8;
inline constexpr size_t kControlHeader = kTunnelHeader + kCounterSize;
inline constexpr size_t kControlSize = kControlHeader + 1 + crypto::kTagSize;
inline constexpr size_t kMessageOverhead = kControlHeader + crypto::kTagSize;
inline constexpr size_t kEnvelopeOverhead = kControlSize + sizeof(PublicKey);
// The largest packet is a size probe for jumbo frames.
inline constexpr size_t kMaxTunnelPacket = 9216;
inline constexpr size_t kMaxRelayedPacket = kMaxTunnelPacket - kEnvelopeOverhead;

struct TunnelHeader {
  PacketType type = PacketType::kInitiation;
  uint32_t index = 0;  // of an initiation the sender's, else the receiver's
  uint8_t version = kBaseTunnelVersion;

  // `out` has at least kTunnelHeader bytes.
  void write(std::span<uint8_t> out) const;
};
// Checks magic, version, type and size. The caller compares the version of a control packet with
// that of its session.
TunnelDrop parse(ByteView packet, TunnelHeader& header);

// What a node says of the records that it will send and take. It is sealed, and bound to the keys,
// so nobody between two nodes can talk them into less than both can do.
struct TunnelTerms {
  uint8_t lanes = 1;  // that it seals on; at most kMaxLanes
  Cipher fastest = Cipher::kChaCha20Poly1305;
  uint8_t max_version = newest_tunnel_version();

  // `out` has kTermsSize bytes.
  void write(std::span<uint8_t> out) const;
  // Nothing when no node says that.
  static std::optional<TunnelTerms> read(ByteView bytes);
};
// AES-256-GCM where it is the fastest at both ends. Else ChaCha20-Poly1305, which needs no help
// from a processor.
Cipher agreed_cipher(const TunnelTerms& one, const TunnelTerms& other);

// Of the handshake: what both ends know of it beforehand. An initiation's header, and the cluster.
Bytes prologue_of(ByteView initiation, ByteView context);

// BLAKE2b-128 of `data`, keyed by 16 to 64 bytes.
Mac16 mac(ByteView key, ByteView data);
// Of a packet to the node with this public key: who does not know the key is not heard at all.
crypto::SecretKey mac1_key(const PublicKey& receiver);

// One byte, sealed to a session's peer. A counter must not repeat under one key.
Bytes seal_control(uint32_t remote_index, uint8_t version, uint64_t counter, uint8_t what,
                   const crypto::Key& key);
// Nothing when it does not open.
std::optional<uint8_t> open_control(ByteView packet, const crypto::Key& key);

// The same for a message. Its header is authenticated too.
Bytes seal_message(uint32_t remote_index, uint8_t version, uint64_t counter, ByteView message,
                   const crypto::Key& key);
std::optional<Bytes> open_message(ByteView packet, const crypto::Key& key);

void put_number(std::span<uint8_t> out, uint64_t number);  // big endian, as long as `out`
uint64_t number_at(ByteView packet, size_t offset, size_t size);

}  // namespace shoal::vxlan
