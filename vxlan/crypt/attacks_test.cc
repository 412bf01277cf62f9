// What docs/protocol/tunnel.md says to withstand, each attempted by somebody who hears everything,
// sends what he likes from any address, and knows the cluster's public keys.
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/fakes/tunnel_world.h"

namespace shoal::vxlan {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr size_t kMac1 = kInitiationSize - 2 * kMacSize;

class Attack : public ::testing::Test {
 protected:
  Attack() {
    a.meet(b);
    b.meet(a);
  }
  void connect() {
    a.send(b, "");
    world.run(seconds(1));
    ASSERT_TRUE(a.send(b, "to b") && b.send(a, "to a"));
    world.run(seconds(1));
    ASSERT_EQ(a.frames.size() + b.frames.size(), 2U);
  }
  // Nothing came through, and both still talk by the same keys.
  void expect_unharmed(uint32_t index_a, uint32_t index_b) {
    EXPECT_EQ(a.frames.size() + b.frames.size(), 2U);
    EXPECT_EQ(a.current.at(b.key()).index, index_a);
    EXPECT_EQ(b.current.at(a.key()).index, index_b);
    EXPECT_TRUE(a.send(b, "more"));
    world.run(seconds(1));
    EXPECT_EQ(b.frames.size(), 2U);
  }

  const HostPort stranger = TunnelNode::address_of(66);
  const KeyPair own = TunnelNode::identity(66);
  TunnelWorld world;
  TunnelNode a{world, 1};
  TunnelNode b{world, 2};
};

TEST_F(Attack, ImpersonationOfAnInitiator) {
  const KeyPair ephemeral = TunnelNode::identity(99);
  const KeyPair mask{own.secret, a.key()};  // says to be a, without a's secret
  const uint64_t time = UINT64_MAX;
  EXPECT_EQ(b.take(stranger, make_initiation(mask, b.key(), 5, time, ephemeral)),
            TunnelDrop::kForged);
  EXPECT_EQ(b.take(stranger, make_initiation(own, b.key(), 5, time, ephemeral)),
            TunnelDrop::kUnknownPeer);
  EXPECT_TRUE(world.heard.empty()) << "silence";
  EXPECT_EQ(b.installed, 0U);
  connect();
}

TEST_F(Attack, ImpersonationOfAResponder) {
  a.send(b, "");
  const Bytes initiation = world.heard[0].packet;
  Bytes forged(kResponseSize);
  TunnelHeader{PacketType::kResponse, static_cast<uint32_t>(number_at(initiation, 4, 4))}.write(
      forged);
  const KeyPair ephemeral = TunnelNode::identity(99);
  std::ranges::copy(ephemeral.public_key, forged.begin() + kTunnelHeader);
  EXPECT_EQ(a.take(b.address, forged), TunnelDrop::kMac);
  const Mac16 sum = mac(mac1_key(a.key()), ByteView(forged).first(kResponseSize - kMacSize));
  std::ranges::copy(sum, forged.end() - kMacSize);
  for (int i = 0; i < KeyExchange::kMostForged + Door::kBurst; ++i) {
    ASSERT_EQ(a.take(b.address, forged), TunnelDrop::kForged);
  }
  EXPECT_EQ(a.take(b.address, forged), TunnelDrop::kRateLimited);
  EXPECT_EQ(a.installed, 0U);
  world.run(milliseconds(100));
  EXPECT_TRUE(a.ready(b)) << "the real response still counts";
}

// The weakness of IK's first message: who has b's secret can call b in anybody's name. It ends
// there.
TEST_F(Attack, AStolenKeyDoesNotMakeItsOwnerBelieveOthers) {
  const KeyPair stolen = TunnelNode::identity(2);
  const KeyPair ephemeral = TunnelNode::identity(99);
  Bytes packet(kInitiationSize);
  const std::span<uint8_t> out = packet;
  TunnelHeader{PacketType::kInitiation, 5}.write(out);
  NoiseState state(prologue_of(out, as_bytes(kTunnelContext)), b.key());
  std::ranges::copy(ephemeral.public_key, out.begin() + kTunnelHeader);
  state.mix_hash(ephemeral.public_key);
  ASSERT_TRUE(state.mix_dh(ephemeral.secret, b.key()));
  state.encrypt_and_hash(out.subspan(kTunnelHeader + 32, 48), a.key());
  ASSERT_TRUE(state.mix_dh(stolen.secret, a.key()));  // a's secret and b's key make the same
  std::array<uint8_t, kInitiationPayload> payload{};
  put_number(std::span(payload).first(kTimestampSize), 1);
  TunnelTerms{}.write(std::span(payload).subspan(kTimestampSize));
  state.encrypt_and_hash(out.subspan(kTunnelHeader + 80, payload.size() + 16), payload);
  seal_macs(out, b.key(), nullptr);
  ASSERT_EQ(b.take(stranger, packet), TunnelDrop::kNone);

  const Bytes response = world.heard.back().packet;
  const ByteView message = ByteView(response).subspan(kTunnelHeader, kResponseNoise);
  PublicKey remote{};
  std::copy_n(message.begin(), remote.size(), remote.begin());
  state.mix_hash(remote);
  ASSERT_TRUE(state.mix_dh(ephemeral.secret, remote));
  ASSERT_TRUE(state.mix_dh(stolen.secret, remote)) << "se needs a's secret; this is another";
  std::array<uint8_t, kResponsePayload> answer{};
  EXPECT_FALSE(state.decrypt_and_hash(answer, message.subspan(32)));
  EXPECT_FALSE(b.ready(a)) << "nothing is sealed with keys that nobody has shown to hold";
  world.run(KeyExchange::kConfirmWithin);
  EXPECT_TRUE(b.sessions.empty());
  connect();
}

// Both secrets are stolen later, and everything was recorded.
TEST(KeyCompromise, AnOldTranscriptStaysShut) {
  const KeyPair a = TunnelNode::identity(1);
  const KeyPair b = TunnelNode::identity(2);
  const KeyPair lost_a = TunnelNode::identity(3);  // ephemeral: in nobody's memory any more
  const KeyPair lost_b = TunnelNode::identity(4);
  NoiseInitiator initiator(a, b.public_key, lost_a, {});
  NoiseResponder responder(b, {});
  Bytes first(kNoiseFirstOverhead);
  Bytes second(kNoiseSecondOverhead);
  ASSERT_TRUE(initiator.write(first, {}));
  ASSERT_TRUE(responder.read_static(first) && responder.read_payload(first, {}));
  const auto keys = responder.write(second, lost_b, {});
  ASSERT_TRUE(keys);

  const auto listen = [&](const crypto::SecretKey& secret, const PublicKey& with) {
    NoiseState state({}, b.public_key);
    state.mix_hash(lost_a.public_key);
    PublicKey who{};
    EXPECT_TRUE(state.mix_dh(b.secret, lost_a.public_key));
    EXPECT_TRUE(state.decrypt_and_hash(who, ByteView(first).subspan(32, 48)));
    EXPECT_EQ(who, a.public_key) << "who called can be read then";
    EXPECT_TRUE(state.mix_dh(b.secret, a.public_key));
    EXPECT_TRUE(state.decrypt_and_hash({}, ByteView(first).subspan(80)));
    state.mix_hash(lost_b.public_key);
    EXPECT_TRUE(state.mix_dh(secret, with));  // ee
    EXPECT_TRUE(state.mix_dh(a.secret, lost_b.public_key));
    return state.decrypt_and_hash({}, ByteView(second).subspan(32)) &&
           state.split(true).send == keys->receive;
  };
  EXPECT_TRUE(listen(lost_a.secret, lost_b.public_key)) << "the arithmetic is right";
  for (const KeyPair* secret : {&a, &b}) {
    for (const KeyPair* with : {&a, &b, &lost_a, &lost_b}) {
      EXPECT_FALSE(listen(secret->secret, with->public_key));
    }
  }
}

TEST_F(Attack, ReplayOfEverything) {
  connect();
  const uint32_t index_a = a.current.at(b.key()).index;
  const uint32_t index_b = b.current.at(a.key()).index;
  const std::vector<SentPacket> recorded = world.heard;
  for (int round = 0; round < 100; ++round) {
    for (const SentPacket& sent : recorded) {
      TunnelNode& to = sent.to == a.address ? a : b;
      EXPECT_NE(to.take(sent.from, sent.packet), TunnelDrop::kNone);
      EXPECT_NE(to.take(stranger, sent.packet), TunnelDrop::kNone);
    }
    world.run(milliseconds(50));
  }
  const size_t answers = world.heard.size() - recorded.size();
  EXPECT_EQ(answers, 2U) << "b asks a once whether it started again, and a says no";
  for (const SentPacket& sent : world.heard) EXPECT_NE(sent.to, stranger);
  expect_unharmed(index_a, index_b);
}

TEST_F(Attack, ReplayToANodeThatForgot) {
  connect();
  const std::vector<SentPacket> recorded = world.heard;
  TunnelNode again(world, 2, {1'700'000'100'000'000'000});
  again.meet(a);
  world.leave(a);
  for (const SentPacket& sent : recorded) {
    if (sent.to == again.address) again.take(stranger, sent.packet);
  }
  world.run(seconds(1));
  EXPECT_TRUE(again.frames.empty());
  EXPECT_FALSE(again.ready(a)) << "the copy got a response and cannot go on";
  world.run(KeyExchange::kConfirmWithin);
  EXPECT_TRUE(again.sessions.empty());
}

// All that they say goes through somebody who then goes away.
TEST_F(Attack, WhoPassedPacketsOnDoesNotKeepThemApart) {
  std::vector<SentPacket> held;
  world.lose = [&](const SentPacket& sent) {
    held.push_back(sent);
    return true;
  };
  a.send(b, "");
  for (int i = 0; i < 20; ++i) {
    world.run(milliseconds(1));
    for (const SentPacket& sent : std::exchange(held, {})) {
      (sent.from == a.address ? b : a).take(stranger, sent.packet);
    }
  }
  ASSERT_EQ(a.current.at(b.key()).to, stranger);
  ASSERT_EQ(b.current.at(a.key()).to, stranger);
  world.lose = nullptr;
  for (int i = 0; i < 30; ++i) {
    a.send(b, "frame");
    b.send(a, "frame");
    world.run(seconds(1));
  }
  EXPECT_EQ(a.current.at(b.key()).to, b.address);
  EXPECT_EQ(b.current.at(a.key()).to, a.address);
  EXPECT_GE(a.frames.size(), 5U);
}

TEST_F(Attack, Reflection) {
  connect();
  const uint32_t index_a = a.current.at(b.key()).index;
  const uint32_t index_b = b.current.at(a.key()).index;
  const std::vector<SentPacket> recorded = world.heard;
  for (const SentPacket& sent : recorded) {
    TunnelNode& sender = sent.from == a.address ? a : b;
    EXPECT_NE(sender.take(sent.to, sent.packet), TunnelDrop::kNone);
    // Also under the index by which the sender knows the session.
    Bytes packet = sent.packet;
    readdress(packet, sender.sessions.begin()->first);
    EXPECT_NE(sender.take(sent.to, packet), TunnelDrop::kNone);
  }
  EXPECT_EQ(world.heard.size(), recorded.size()) << "silence";
  expect_unharmed(index_a, index_b);
}

TEST_F(Attack, EveryBitCounts) {
  a.send(b, "");
  const Bytes initiation = world.heard[0].packet;
  for (size_t bit = 0; bit < 8 * initiation.size(); ++bit) {
    Bytes bad = initiation;
    bad[bit / 8] ^= static_cast<uint8_t>(1 << bit % 8);
    if (bit < 8 * (kMac1 + kMacSize)) {
      EXPECT_NE(b.take(a.address, bad), TunnelDrop::kNone) << bit;
    }
    if (bit >= 8 * kMac1 || bit < 8 * 4) continue;
    seal_macs(bad, b.key(), nullptr);  // who knows b's key can do that
    // X25519 ignores the highest bit of a key; the hash of the handshake does not.
    EXPECT_EQ(b.take(a.address, bad), TunnelDrop::kForged) << bit;
  }
  EXPECT_EQ(world.heard.size(), 1U) << "silence";
  connect();
  for (const SentPacket& sent : std::vector(world.heard)) {
    TunnelNode& to = sent.to == a.address ? a : b;
    for (size_t size = 0; size < sent.packet.size(); ++size) {
      EXPECT_NE(to.take(sent.from, Bytes(sent.packet.begin(), sent.packet.begin() + size)),
                TunnelDrop::kNone);
    }
  }
  for (const bool frame : {true, false}) {
    if (frame) {
      ASSERT_TRUE(a.send(b, "frame"));
    } else {
      a.core.note_traffic(a.current.at(b.key()).index, {100, 1}, world.now());
      a.core.note_traffic(a.current.at(b.key()).index, {200, 1}, world.now() + seconds(11));
      a.settle();
    }
    const SentPacket sent = world.heard.back();
    ASSERT_TRUE(frame ? sent.is_record() : sent.is(PacketType::kControl));
    for (size_t bit = 0; bit < 8 * sent.packet.size(); ++bit) {
      Bytes bad = sent.packet;
      bad[bit / 8] ^= static_cast<uint8_t>(1 << bit % 8);
      EXPECT_NE(b.take(a.address, bad), TunnelDrop::kNone) << bit;
    }
    EXPECT_EQ(b.take(a.address, sent.packet), TunnelDrop::kNone);
  }
}

TEST_F(Attack, FloodFromForgedAddresses) {
  Bytes flood = make_initiation(own, b.key(), 5, 1, TunnelNode::identity(99));
  constexpr uint32_t kPackets = 20'000;
  for (uint32_t i = 0; i < kPackets; ++i) {
    if (i == kPackets / 2) a.send(b, "");  // in the middle of it
    if (i % 20 == 0) world.run(milliseconds(1));
    b.take({Ip::v4(0x0a000000 + i), 1}, flood);
  }
  const uint64_t opened = b.core.dropped(TunnelDrop::kUnknownPeer);
  EXPECT_LE(opened, static_cast<uint64_t>(Door::kBurst + Door::kPerSecond * 1.1));
  EXPECT_GE(b.core.dropped(TunnelDrop::kBusy), kPackets - opened - 1);
  EXPECT_TRUE(a.ready(b) && b.ready(a)) << "who is where it says to be gets in";
  for (const SentPacket& sent : world.heard) {
    if (!sent.is(PacketType::kCookie)) continue;
    ASSERT_LT(sent.packet.size(), flood.size());
  }
}

TEST_F(Attack, FloodFromOneAddressWithACookie) {
  const HostPort other = TunnelNode::address_of(67);
  Bytes flood = make_initiation(own, b.key(), 5, 1, TunnelNode::identity(99));
  while (b.take(stranger, flood) != TunnelDrop::kBusy) continue;
  const auto cookie =
      open_cookie(world.heard.back().packet, b.key(), ByteView(flood).subspan(kMac1, kMacSize));
  ASSERT_TRUE(cookie);
  seal_macs(flood, b.key(), &*cookie);
  const uint64_t before = b.core.dropped(TunnelDrop::kUnknownPeer);
  for (int i = 0; i < 1000; ++i) b.take(stranger, flood);
  EXPECT_LE(b.core.dropped(TunnelDrop::kUnknownPeer) - before, Door::kSourceBurst);
  EXPECT_GE(b.core.dropped(TunnelDrop::kRateLimited), 900U);
  EXPECT_EQ(b.take(other, flood), TunnelDrop::kBusy) << "a cookie is of one address";
}

// Each says in the handshake what it can do. Whoever is between them turns those bits, and puts
// right what everybody can compute.
TEST_F(Attack, AnotherCipherThanBothWouldChoose) {
  a.send(b, "");
  const Bytes initiation = world.heard[0].packet;
  for (int bit = 0; bit < 8; ++bit) {
    Bytes bad = initiation;
    bad[kTunnelHeader + 80 + kTimestampSize + 1] ^= static_cast<uint8_t>(1 << bit);
    seal_macs(bad, b.key(), nullptr);
    EXPECT_EQ(b.take(a.address, bad), TunnelDrop::kForged);
  }
  ASSERT_EQ(b.take(a.address, initiation), TunnelDrop::kNone);
  const Bytes response = world.heard.back().packet;
  for (int bit = 0; bit < 8; ++bit) {
    Bytes bad = response;
    bad[kTunnelHeader + 32 + kIndexSize + 1] ^= static_cast<uint8_t>(1 << bit);
    const Mac16 sum = mac(mac1_key(a.key()), ByteView(bad).first(kResponseSize - kMacSize));
    std::ranges::copy(sum, bad.end() - kMacSize);
    EXPECT_EQ(a.take(b.address, bad), TunnelDrop::kForged);
  }
  ASSERT_EQ(a.take(b.address, response), TunnelDrop::kNone);
  EXPECT_EQ(a.ciphers, std::vector{Cipher::kAes256Gcm});
  EXPECT_EQ(b.ciphers, std::vector{Cipher::kAes256Gcm});
}

TEST_F(Attack, AnotherCluster) {
  SeededRng rng(5);
  const KeyPair identity = TunnelNode::identity(1);
  KeyExchange elsewhere(identity, as_bytes("another cluster"), rng, world.now(), {1});
  elsewhere.set_peer({b.key(), b.address, {}}, world.now());
  elsewhere.want(b.key(), world.now());
  const auto effects = elsewhere.take_effects();
  EXPECT_EQ(b.take(a.address, std::get<SendPacket>(effects.at(0)).packet), TunnelDrop::kForged);
}

}  // namespace
}  // namespace shoal::vxlan
