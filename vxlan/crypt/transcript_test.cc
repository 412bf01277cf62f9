// transcript.txt is what transcript.py computes from the protocol page alone, with other code for
// every primitive. Here two nodes say the same, to the byte. Their only randomness is one number
// each, so their ephemeral keys, indexes and nonces are known. a seals on three lanes and likes
// AES, b on one and does not.
#include <gtest/gtest.h>

#include <fstream>

#include "base/codec/text.h"
#include "vxlan/crypt/evp_aead.h"
#include "vxlan/crypt/key_exchange.h"
#include "vxlan/crypt/message.h"

namespace shoal::vxlan {
namespace {

class OneNumber final : public Rng {
 public:
  explicit OneNumber(uint8_t byte) : number_(0x0101010101010101U * byte) {}
  uint64_t next() override { return number_; }

 private:
  uint64_t number_;
};

struct Speaker {
  Speaker(uint8_t secret, uint8_t number, const TunnelTerms& says)
      : identity(KeyPair::from_secret(filled(secret))), rng(number), terms(says) {}

  static crypto::Key filled(uint8_t byte) {
    crypto::Key key{};
    key.fill(byte);
    return key;
  }
  // What it says, and the keys that it installs.
  std::vector<Bytes> said() {
    std::vector<Bytes> packets;
    for (KeyEffect& effect : core.take_effects()) {
      if (auto* send = std::get_if<SendPacket>(&effect)) packets.push_back(send->packet);
      if (auto* install = std::get_if<InstallKeys>(&effect)) keys.push_back(*install);
    }
    return packets;
  }

  KeyPair identity;
  OneNumber rng;
  TunnelTerms terms;
  KeyExchange core{
      identity, as_bytes("cluster"), rng, Instant{}, WallTime{1'700'000'000'123'456'789}, terms};
  std::vector<InstallKeys> keys;
};

std::string line(std::string_view name, ByteView bytes) {
  return std::string(name) + " " + to_hex(bytes) + "\n";
}

std::string esp_line(uint32_t receiver, const EspKey& key) {
  ByteWriter out;
  out.u32(spi_of(receiver));
  out.raw(key.key);
  out.raw(key.salt);
  return line("esp", out.take());
}

std::string conversation(uint8_t version) {
  const HostPort at_a = HostPort::parse("192.0.2.1:4790").value();
  const HostPort at_b = HostPort::parse("192.0.2.2:4790").value();
  Speaker a(0x0a, 0x11, {3, Cipher::kAes256Gcm, version});
  Speaker b(0x0b, 0x22, {1, Cipher::kChaCha20Poly1305, version});
  a.core.set_peer({b.identity.public_key, at_b, {}}, {});
  b.core.set_peer({a.identity.public_key, at_a, {}}, {});

  a.core.want(b.identity.public_key, {});
  const Bytes initiation = a.said().at(0);
  std::string spoken = line("initiation", initiation);
  Door busy(b.identity.public_key, b.rng);
  const Bytes cookie = busy.cookie(at_a, initiation, {});
  spoken += line("cookie", cookie);
  EXPECT_EQ(a.core.receive(at_b, cookie, {}), TunnelDrop::kNone);
  const Bytes again = a.said().at(0);
  spoken += line("initiation", again);
  EXPECT_EQ(b.core.receive(at_a, again, {}), TunnelDrop::kNone);
  const Bytes response = b.said().at(0);
  spoken += line("response", response);
  EXPECT_EQ(a.core.receive(at_b, response, {}), TunnelDrop::kNone);
  const Bytes ping = a.said().at(0);
  spoken += line("ping", ping);
  EXPECT_EQ(b.core.receive(at_a, ping, {}), TunnelDrop::kNone);
  spoken += line("pong", b.said().at(0));

  const InstallKeys& keys = a.keys.at(0);
  EvpAead aead(keys.cipher, keys.send, EvpAead::Use::kSeal);
  RecordSealer sealer(aead, 2, keys.remote_index);
  const Bytes tail = {0, 0x10, 1, 0};  // VNI 4097, and no headers apart
  for (const std::string_view frame : {"first frame", "second"}) {
    Bytes record(frame.size() + tail.size() + kSealing);
    sealer.seal({as_bytes(frame), tail}, record.data());
    spoken += line("record", record);
  }
  spoken += esp_line(keys.remote_index, keys.esp_send);
  spoken += esp_line(keys.index, keys.esp_receive);

  const PathProbe probe{1, 2};
  for (const TunnelMessage& message : std::vector<TunnelMessage>{
           probe, PathReply{probe, at_b}, AddressOffer{false, {{at_a, true}, {at_b, false}}},
           RelayEnvelope{false, b.identity.public_key, ping}}) {
    spoken += line("message", a.core.seal(b.identity.public_key, encode_message(message)).value());
  }
  return spoken;
}

TEST(Transcript, IsWhatAnIndependentComputationSays) {
  std::ifstream file(SHOAL_TRANSCRIPT);
  const std::string computed{std::istreambuf_iterator<char>(file), {}};
  EXPECT_EQ(conversation(kOldestTunnelVersion), computed);
}

}  // namespace
}  // namespace shoal::vxlan
