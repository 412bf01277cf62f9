// RelayMember is a member of a cluster whose messages a test writes by hand. It has real keys with
// one TunnelCore, and packets between the two arrive at once.
#pragma once

#include <vector>

#include "vxlan/crypt/tunnel_core.h"

namespace shoal::vxlan {

class RelayMember {
 public:
  static KeyPair identity(uint8_t number) {
    crypto::Key secret{};
    secret.fill(number);
    return KeyPair::from_secret(secret);
  }
  static HostPort address_of(uint8_t number) { return {Ip::v4(0xc0000200U + number), 7947}; }

  // The core has the identity and the address of number 0, and an empty context.
  RelayMember(uint8_t number, TunnelCore& core, bool relay = false)
      : address(address_of(number)), self_(identity(number)), rng_(number), core_(core) {
    core.set_peer({key(), address, {}, relay}, {});
    keys_.set_peer({core_key_, address_of(0), {}}, {});
    keys_.want(core_key_, {});
    for (int flight = 0; flight < 2; ++flight) {
      for (const KeyEffect& effect : keys_.take_effects()) {
        if (const auto* sent = std::get_if<SendPacket>(&effect)) {
          core.receive(address, sent->packet, {});
        }
      }
      messages_in(core.take_effects());
    }
  }

  const PublicKey& key() const { return self_.public_key; }
  Bytes seal(ByteView message) { return keys_.seal(core_key_, message).value(); }
  // Returns what the core does in response.
  std::vector<TunnelEffect> send(const TunnelMessage& message) {
    core_.receive(address, seal(encode_message(message)), {});
    return core_.take_effects();
  }
  // Receives the packets to this member, and returns the messages among them.
  std::vector<TunnelMessage> messages_in(const std::vector<TunnelEffect>& effects) {
    for (const TunnelEffect& effect : effects) {
      const auto* sent = std::get_if<SendPacket>(&effect);
      if (sent != nullptr && sent->to == address) keys_.receive(address_of(0), sent->packet, {});
    }
    std::vector<TunnelMessage> messages;
    if (!std::exchange(connected_, true)) return messages;  // The ping has yet to be sent.
    for (const KeyEffect& effect : keys_.take_effects()) {
      const auto* came = std::get_if<MessageCame>(&effect);
      if (came != nullptr) messages.push_back(decode_message(came->message).value());
    }
    return messages;
  }

  HostPort address;

 private:
  const KeyPair self_;
  const PublicKey core_key_ = identity(0).public_key;
  SeededRng rng_;
  TunnelCore& core_;
  KeyExchange keys_{self_, {}, rng_, {}, WallTime{1}};
  bool connected_ = false;
};

}  // namespace shoal::vxlan
