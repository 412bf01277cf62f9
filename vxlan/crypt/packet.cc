#include "vxlan/crypt/packet.h"

#include <sodium.h>

namespace shoal::vxlan {
namespace {

constexpr uint8_t kMagic[] = {'S', 't'};
constexpr uint8_t kAesIsFastest = 1;  // bits 1 to 3 are not used yet
// The upper four bits of the same byte count the versions that a node speaks beyond the base
// version. A node that predates version negotiation sends zeros and ignores these bits.
constexpr int kVersionShift = 4;

bool fits(PacketType type, size_t size) {
  switch (type) {
    case PacketType::kInitiation:
      return size == kInitiationSize;
    case PacketType::kResponse:
      return size == kResponseSize;
    case PacketType::kCookie:
      return size == kCookieSize;
    case PacketType::kControl:
      return size == kControlSize;
    case PacketType::kMessage:
      return size >= kControlSize && size <= kMaxTunnelPacket;
  }
  return false;
}

}  // namespace

std::string_view to_string(TunnelDrop drop) {
  switch (drop) {
    case TunnelDrop::kNone:
      return "none";
    case TunnelDrop::kSize:
      return "size";
    case TunnelDrop::kNotOurs:
      return "not_ours";
    case TunnelDrop::kVersion:
      return "version";
    case TunnelDrop::kMac:
      return "mac";
    case TunnelDrop::kBusy:
      return "busy";
    case TunnelDrop::kRateLimited:
      return "rate_limited";
    case TunnelDrop::kUnknownIndex:
      return "unknown_index";
    case TunnelDrop::kForged:
      return "forged";
    case TunnelDrop::kUnknownPeer:
      return "unknown_peer";
    case TunnelDrop::kReplayed:
      return "replayed";
    case TunnelDrop::kCrossed:
      return "crossed";
    case TunnelDrop::kCount:
      break;
  }
  return "?";
}

void TunnelHeader::write(std::span<uint8_t> out) const {
  out[0] = kMagic[0];
  out[1] = kMagic[1];
  out[2] = version;
  out[3] = static_cast<uint8_t>(type);
  put_number(out.subspan(4, kIndexSize), index);
}

TunnelDrop parse(ByteView packet, TunnelHeader& header) {
  if (packet.size() < kTunnelHeader) return TunnelDrop::kSize;
  if (packet[0] != kMagic[0] || packet[1] != kMagic[1]) return TunnelDrop::kNotOurs;
  header.version = packet[2];
  const bool in_session = packet[3] == static_cast<uint8_t>(PacketType::kControl) ||
                          packet[3] == static_cast<uint8_t>(PacketType::kMessage);
  if (!in_session && header.version != kBaseTunnelVersion) return TunnelDrop::kVersion;
  if (packet[3] < static_cast<uint8_t>(PacketType::kInitiation) ||
      packet[3] > static_cast<uint8_t>(PacketType::kMessage)) {
    return TunnelDrop::kNotOurs;
  }
  header.type = static_cast<PacketType>(packet[3]);
  header.index = static_cast<uint32_t>(number_at(packet, 4, kIndexSize));
  return fits(header.type, packet.size()) ? TunnelDrop::kNone : TunnelDrop::kSize;
}

void TunnelTerms::write(std::span<uint8_t> out) const {
  out[0] = lanes;
  out[1] = fastest == Cipher::kAes256Gcm ? kAesIsFastest : 0;
  out[1] |= static_cast<uint8_t>((max_version - kBaseTunnelVersion) << kVersionShift);
}

std::optional<TunnelTerms> TunnelTerms::read(ByteView bytes) {
  if (bytes[0] == 0 || bytes[0] > kMaxLanes) return std::nullopt;
  const bool aes = (bytes[1] & kAesIsFastest) != 0;
  return TunnelTerms{bytes[0], aes ? Cipher::kAes256Gcm : Cipher::kChaCha20Poly1305,
                     static_cast<uint8_t>(kBaseTunnelVersion + (bytes[1] >> kVersionShift))};
}

Cipher agreed_cipher(const TunnelTerms& one, const TunnelTerms& other) {
  return one.fastest == other.fastest ? one.fastest : Cipher::kChaCha20Poly1305;
}

Bytes prologue_of(ByteView initiation, ByteView context) {
  ByteWriter out;
  out.raw(initiation.first(kTunnelHeader));
  out.raw(context);
  return out.take();
}

Mac16 mac(ByteView key, ByteView data) {
  Mac16 out{};
  crypto_generichash(out.data(), out.size(), data.data(), data.size(), key.data(), key.size());
  return out;
}

crypto::SecretKey mac1_key(const PublicKey& receiver) {
  return crypto::derive_key(receiver, "shoal tunnel mac1");
}

Bytes seal_control(uint32_t remote_index, uint8_t version, uint64_t counter, uint8_t what,
                   const crypto::Key& key) {
  Bytes packet(kControlSize);
  TunnelHeader{PacketType::kControl, remote_index, version}.write(packet);
  put_number(std::span(packet).subspan(kTunnelHeader, kCounterSize), counter);
  crypto_aead_chacha20poly1305_ietf_encrypt(packet.data() + kControlHeader, nullptr, &what, 1,
                                            nullptr, 0, nullptr, nonce_of(counter).data(),
                                            key.data());
  return packet;
}

std::optional<uint8_t> open_control(ByteView packet, const crypto::Key& key) {
  const uint64_t counter = number_at(packet, kTunnelHeader, kCounterSize);
  const ByteView sealed = packet.subspan(kControlHeader);
  uint8_t what = 0;
  if (crypto_aead_chacha20poly1305_ietf_decrypt(&what, nullptr, nullptr, sealed.data(),
                                                sealed.size(), nullptr, 0, nonce_of(counter).data(),
                                                key.data()) != 0) {
    return std::nullopt;
  }
  return what;
}

Bytes seal_message(uint32_t remote_index, uint8_t version, uint64_t counter, ByteView message,
                   const crypto::Key& key) {
  Bytes packet(kControlHeader + message.size() + crypto::kTagSize);
  TunnelHeader{PacketType::kMessage, remote_index, version}.write(packet);
  put_number(std::span(packet).subspan(kTunnelHeader, kCounterSize), counter);
  crypto_aead_chacha20poly1305_ietf_encrypt(packet.data() + kControlHeader, nullptr, message.data(),
                                            message.size(), packet.data(), kControlHeader, nullptr,
                                            nonce_of(counter).data(), key.data());
  return packet;
}

std::optional<Bytes> open_message(ByteView packet, const crypto::Key& key) {
  const uint64_t counter = number_at(packet, kTunnelHeader, kCounterSize);
  const ByteView sealed = packet.subspan(kControlHeader);
  Bytes message(sealed.size() - crypto::kTagSize);
  if (crypto_aead_chacha20poly1305_ietf_decrypt(message.data(), nullptr, nullptr, sealed.data(),
                                                sealed.size(), packet.data(), kControlHeader,
                                                nonce_of(counter).data(), key.data()) != 0) {
    return std::nullopt;
  }
  return message;
}

void put_number(std::span<uint8_t> out, uint64_t number) {
  for (size_t i = out.size(); i-- > 0; number >>= 8) out[i] = static_cast<uint8_t>(number);
}

uint64_t number_at(ByteView packet, size_t offset, size_t size) {
  uint64_t number = 0;
  for (const uint8_t byte : packet.subspan(offset, size)) number = number << 8 | byte;
  return number;
}

}  // namespace shoal::vxlan
