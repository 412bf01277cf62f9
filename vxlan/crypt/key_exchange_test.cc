// Nodes that mean well, on networks that do not. attacks_test.cc has those who do not either.
#include "vxlan/crypt/key_exchange.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "tests/fakes/tunnel_world.h"

namespace shoal::vxlan {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

struct Pair {
  explicit Pair(uint64_t seed = 1) : world(seed) {
    a.meet(b);
    b.meet(a);
  }
  void connect() {
    a.send(b, "");
    world.run(seconds(1));
    ASSERT_TRUE(a.ready(b) && b.ready(a));
  }
  size_t count(PacketType type) const {
    return static_cast<size_t>(
        std::ranges::count_if(world.heard, [&](const SentPacket& sent) { return sent.is(type); }));
  }

  TunnelWorld world;
  TunnelNode a{world, 1};
  TunnelNode b{world, 2};
};

TEST(KeyExchange, CarriesFramesBothWaysAfterOneRoundTrip) {
  Pair pair;
  EXPECT_FALSE(pair.a.send(pair.b, "too early"));
  pair.world.run(milliseconds(10));
  ASSERT_TRUE(pair.a.send(pair.b, "there"));
  pair.world.run(milliseconds(5));
  ASSERT_TRUE(pair.b.send(pair.a, "and back"));
  pair.world.run(milliseconds(10));
  EXPECT_EQ(pair.b.frames, std::vector<std::string>{"there"});
  EXPECT_EQ(pair.a.frames, std::vector<std::string>{"and back"});
  EXPECT_EQ(pair.world.heard.size(), 6U) << "initiation, response, ping, pong, and two frames";
}

TEST(KeyExchange, KeysAreNoOneElses) {
  Pair pair;
  pair.connect();
  TunnelNode c{pair.world, 3};
  pair.a.meet(c);
  c.meet(pair.a);
  c.send(pair.a, "");
  pair.world.run(seconds(1));
  Bytes packet = pair.a.sealed(pair.b, "for b");
  readdress(packet, c.sessions.begin()->first);
  EXPECT_EQ(c.take(pair.a.address, packet), TunnelDrop::kForged);
}

TEST(KeyExchange, TheCipherIsWhatIsFastAtBothEnds) {
  constexpr WallTime kWall{1'700'000'000'000'000'000};
  for (const Cipher one : {Cipher::kAes256Gcm, Cipher::kChaCha20Poly1305}) {
    for (const Cipher other : {Cipher::kAes256Gcm, Cipher::kChaCha20Poly1305}) {
      TunnelWorld world;
      TunnelNode a{world, 1, kWall, {3, one}};
      TunnelNode b{world, 2, kWall, {128, other}};
      a.meet(b);
      b.meet(a);
      a.send(b, "");
      world.run(seconds(1));
      const Cipher both = one == other ? one : Cipher::kChaCha20Poly1305;
      EXPECT_EQ(a.ciphers, std::vector{both});
      EXPECT_EQ(b.ciphers, std::vector{both});
      EXPECT_TRUE(a.send(b, "x") && b.send(a, "y"));
      world.run(seconds(1));
      EXPECT_EQ(a.frames.size() + b.frames.size(), 2U);
    }
  }
}

constexpr size_t kVersionOffset = 2;

TunnelNode speaking(uint8_t max_version, TunnelWorld& world, uint8_t number) {
  return {world, number, {1'700'000'000'000'000'000}, {1, Cipher::kAes256Gcm, max_version}};
}

TEST(KeyExchange, MixedVersionsUseTheNewestThatBothSpeak) {
  for (const uint8_t first : {3, 4, 16}) {
    for (const uint8_t second : {3, 4, 16}) {
      SCOPED_TRACE(std::to_string(first) + " calls " + std::to_string(second));
      TunnelWorld world;
      TunnelNode a = speaking(first, world, 1);
      TunnelNode b = speaking(second, world, 2);
      a.meet(b);
      b.meet(a);
      a.send(b, "");
      world.run(seconds(1));
      std::vector<int> versions;
      for (const SentPacket& sent : world.heard) versions.push_back(sent.packet[kVersionOffset]);
      const int both = std::min(first, second);
      EXPECT_EQ(versions, (std::vector{1, 1, both, both})) << "initiation, response, ping, pong";
      EXPECT_EQ(b.ciphers, std::vector{Cipher::kAes256Gcm});
      EXPECT_TRUE(a.send(b, "x") && b.send(a, "y"));
      world.run(seconds(1));
      EXPECT_EQ(a.frames.size() + b.frames.size(), 2U);
      Bytes ping = world.heard.at(2).packet;
      ++ping[kVersionOffset];
      EXPECT_EQ(b.take(a.address, ping), TunnelDrop::kVersion);
    }
  }
}

TEST(KeyExchange, APeerBelowTheOldestVersionGetsNoSession) {
  TunnelWorld world;
  TunnelNode current(world, 1);
  TunnelNode old = speaking(kOldestTunnelVersion - 1, world, 2);
  current.meet(old);
  old.meet(current);
  old.send(current, "");
  world.run(seconds(1));
  const uint64_t initiations = current.core.dropped(TunnelDrop::kVersion);
  EXPECT_GT(initiations, 0U);
  world.lose = [&](const SentPacket& sent) {
    return sent.from == old.address && sent.is(PacketType::kInitiation);
  };
  current.send(old, "");
  world.run(seconds(10));
  EXPECT_GT(current.core.dropped(TunnelDrop::kVersion), initiations) << "its response";
  EXPECT_EQ(current.installed, 0U);
}

TEST(KeyExchange, LossReorderAndDuplicatesOnlyDelay) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    Pair pair(seed);
    pair.world.loss_percent = 30;
    pair.world.repeat_percent = 20;
    pair.world.jitter = milliseconds(300);
    std::set<std::string> sent;
    for (int i = 0; i < 3000; ++i) {  // five minutes: keys change twice
      const std::string frame = std::to_string(i);
      if (pair.a.send(pair.b, frame)) sent.insert(frame);
      pair.b.send(pair.a, frame);
      pair.world.run(milliseconds(100));
      ASSERT_LE(pair.a.sessions.size(), KeyExchange::kMostSessions);
    }
    const std::set<std::string> came(pair.b.frames.begin(), pair.b.frames.end());
    EXPECT_EQ(came.size(), pair.b.frames.size()) << "none twice";
    EXPECT_GT(sent.size(), 2700U) << "seed " << seed;
    EXPECT_GT(came.size(), sent.size() * 6 / 10) << "only what the network lost";
    EXPECT_GE(pair.a.installed, 3U);
  }
}

TEST(KeyExchange, NewKeysCanBeAskedForAndTheOldOnesServeUntilThen) {
  Pair pair;
  pair.connect();
  const size_t before = pair.a.installed;
  pair.a.core.renew(pair.b.key(), pair.world.now());
  pair.a.settle();
  ASSERT_TRUE(pair.a.send(pair.b, "by the old ones"));
  pair.world.run(seconds(1));
  ASSERT_TRUE(pair.a.send(pair.b, "by the new ones"));
  pair.world.run(seconds(1));
  EXPECT_EQ(pair.a.installed, before + 1);
  EXPECT_EQ(pair.b.frames, (std::vector<std::string>{"by the old ones", "by the new ones"}));
}

TEST(KeyExchange, ARekeyLosesNoFrame) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Pair pair(seed);
    pair.world.jitter = milliseconds(40);
    pair.connect();
    constexpr int kFrames = 24'000;  // forty minutes
    for (int i = 0; i < kFrames; ++i) {
      ASSERT_TRUE(pair.a.send(pair.b, "x"));
      ASSERT_TRUE(pair.b.send(pair.a, "y"));
      pair.world.run(milliseconds(100));
    }
    pair.world.run(seconds(1));
    EXPECT_EQ(pair.b.frames.size(), kFrames);
    EXPECT_EQ(pair.a.frames.size(), kFrames);
    EXPECT_GE(pair.a.installed, 20U);
    EXPECT_LE(pair.a.installed, 25U);
  }
}

TEST(KeyExchange, KeysThatAreFirstUsedLateAreRenewedBeforeTheyEnd) {
  Pair pair;
  pair.connect();
  pair.world.run(seconds(160));
  for (int i = 0; i < 60; ++i) {
    ASSERT_TRUE(pair.a.send(pair.b, "x")) << i;
    pair.world.run(seconds(1));
  }
  EXPECT_EQ(pair.b.frames.size(), 60U);
}

TEST(KeyExchange, NothingIsSealedWithKeysThatThePeerKeptLessLong) {
  TunnelWorld world;
  TunnelNode a{world, 1, WallTime{1'700'000'000'000'000'000}, {}, seconds(30)};
  TunnelNode b{world, 2};
  a.meet(b);
  b.meet(a);
  b.send(a, "");
  world.run(seconds(60));
  EXPECT_FALSE(b.send(a, "waits for keys"));
  world.run(milliseconds(100));
  EXPECT_TRUE(b.send(a, "arrives"));
  world.run(milliseconds(100));
  EXPECT_EQ(a.frames, std::vector<std::string>{"arrives"});
}

TEST(KeyExchange, RekeysByVolume) {
  Pair pair;
  pair.connect();
  const uint32_t before = pair.a.current.at(pair.b.key()).index;
  pair.a.core.note_traffic(before, {KeyExchange::kRekeyPackets, 1}, pair.world.now());
  pair.a.settle();
  pair.world.run(seconds(1));
  EXPECT_NE(pair.a.current.at(pair.b.key()).index, before);
  EXPECT_EQ(pair.a.sessions.size(), 2U) << "the old keys still open what is on its way";
}

TEST(KeyExchange, BothAtOnceMakeOneSession) {
  Pair pair;
  pair.a.send(pair.b, "");
  pair.b.send(pair.a, "");
  pair.world.run(seconds(1));
  EXPECT_TRUE(pair.a.ready(pair.b) && pair.b.ready(pair.a));
  EXPECT_EQ(pair.a.installed, 1U);
  EXPECT_EQ(pair.b.installed, 1U);
  EXPECT_EQ(pair.a.core.dropped(TunnelDrop::kCrossed) + pair.b.core.dropped(TunnelDrop::kCrossed),
            1U);
}

TEST(KeyExchange, WhoLearnsOfTheOtherLaterIsHeardAtOnce) {
  for (const bool lower : {true, false}) {
    TunnelWorld world;
    TunnelNode a{world, static_cast<uint8_t>(lower ? 1 : 2)};
    TunnelNode b{world, static_cast<uint8_t>(lower ? 2 : 1)};
    a.meet(b);
    a.send(b, "");
    world.run(milliseconds(20));
    EXPECT_EQ(b.core.dropped(TunnelDrop::kUnknownPeer), 1U);
    b.meet(a);
    b.send(a, "");
    world.run(milliseconds(200));
    EXPECT_TRUE(a.ready(b) && b.ready(a));
  }
}

TEST(KeyExchange, BothAtOnceWhereOnlyOneGetsThrough) {
  for (const uint8_t deaf : {1, 2}) {
    Pair pair;
    const HostPort from = TunnelNode::address_of(deaf);
    pair.world.lose = [&](const SentPacket& sent) {
      return sent.from == from && sent.is(PacketType::kInitiation);
    };
    pair.a.send(pair.b, "");
    pair.b.send(pair.a, "");
    pair.world.run(seconds(3));
    EXPECT_TRUE(pair.a.ready(pair.b) && pair.b.ready(pair.a)) << int{deaf};
  }
}

TEST(KeyExchange, WhoIsIdleSaysNothingAndForgets) {
  Pair pair;
  pair.connect();
  const size_t heard = pair.world.heard.size();
  pair.world.run(seconds(178));
  EXPECT_EQ(pair.world.heard.size(), heard);
  pair.world.run(minutes(30));
  EXPECT_EQ(pair.world.heard.size(), heard + 1) << "but that the keys have ended";
  EXPECT_TRUE(pair.a.sessions.empty() && pair.b.sessions.empty());
  EXPECT_EQ(pair.a.core.next_deadline(), Instant::max());
}

TEST(KeyExchange, KeepAliveOnlyWhenAskedFor) {
  Pair pair;
  pair.a.meet(pair.b, seconds(25));
  pair.world.run(minutes(60));
  EXPECT_TRUE(pair.a.ready(pair.b) && pair.b.ready(pair.a));
  const size_t control = pair.count(PacketType::kControl);
  EXPECT_GE(control, 144U);
  EXPECT_LE(control, 144U + 2 * pair.a.installed);
}

TEST(KeyExchange, ANatIsKeptFromForgetting) {
  TunnelWorld world;
  TunnelNode inside(world, 1);
  TunnelNode outside(world, 2);
  Instant spoke;
  world.lose = [&](const SentPacket& sent) {
    if (sent.from == inside.address) spoke = world.now();
    return sent.to == inside.address && world.now() - spoke > std::chrono::seconds(30);
  };
  // Where nobody outside reaches it.
  const HostPort own{Ip::v4(0x0a000001), 4790};
  outside.core.set_peer({inside.key(), own, {}}, world.now());
  inside.meet(outside);
  inside.send(outside, "");
  world.run(std::chrono::minutes(5));
  outside.core.set_peer({inside.key(), own, {}}, world.now());  // as it is told now and then
  world.run(std::chrono::minutes(5));
  ASSERT_TRUE(outside.send(inside, "there?"));
  world.run(std::chrono::seconds(1));
  EXPECT_EQ(inside.frames, std::vector<std::string>{"there?"});
  // One that is gone is not called for ever.
  world.leave(inside);
  world.run(std::chrono::minutes(10));
  const size_t before = world.heard.size();
  world.run(std::chrono::minutes(10));
  EXPECT_EQ(world.heard.size(), before);
}

TEST(KeyExchange, WhoIsBehindANatCallsAPeerThatHasForgottenWhere) {
  for (const Duration away : {Duration(seconds(1)), Duration(minutes(30))}) {
    TunnelWorld world;
    TunnelNode inside(world, 1);
    TunnelNode outside(world, 2);
    const TunnelPeer unreachable{inside.key(), HostPort{Ip::v4(0x0a000001), 4790}, {}};
    outside.core.set_peer(unreachable, world.now());
    inside.meet(outside);
    inside.send(outside, "");
    world.run(minutes(10));
    world.leave(outside);
    world.run(away);
    TunnelNode again(world, 2, {1'700'010'000'000'000'000});
    again.core.set_peer(unreachable, world.now());
    world.run(seconds(35));
    ASSERT_TRUE(again.send(inside, "found"));
    world.run(seconds(1));
    EXPECT_EQ(inside.frames, std::vector<std::string>{"found"});
    // Without the NAT both fall silent.
    again.meet(inside);
    world.run(minutes(10));
    const size_t before = world.heard.size();
    world.run(minutes(10));
    EXPECT_EQ(world.heard.size(), before);
  }
}

TEST(KeyExchange, ARestartedPeerIsFound) {
  Pair pair;
  pair.connect();
  TunnelNode again(pair.world, 2, {1'700'000'100'000'000'000});  // in place of b
  again.meet(pair.a);
  for (int i = 0; i < 200 && again.frames.empty(); ++i) {
    pair.a.send(pair.b, "one way");
    pair.world.run(milliseconds(100));
  }
  EXPECT_FALSE(again.frames.empty());
  EXPECT_LT(pair.world.now(), Instant{} + seconds(20));
}

TEST(KeyExchange, AClockThatWentBackIsNoWall) {
  Pair pair;
  pair.b.send(pair.a, "");
  pair.world.run(seconds(1));
  TunnelNode again(pair.world, 2, {1'600'000'000'000'000'000});
  again.meet(pair.a);
  again.send(pair.a, "");
  pair.world.run(seconds(10));
  EXPECT_GE(pair.a.core.dropped(TunnelDrop::kReplayed), 1U);
  EXPECT_TRUE(again.ready(pair.a)) << "called by the other side";
}

TEST(KeyExchange, APeerMayMove) {
  Pair pair;
  pair.connect();
  pair.world.leave(pair.b);
  pair.b.address = TunnelNode::address_of(77);
  pair.world.join(pair.b);
  pair.b.core.check(pair.a.key(), pair.world.now());
  pair.b.settle();
  pair.world.run(milliseconds(5));
  ASSERT_TRUE(pair.a.send(pair.b, "found"));
  pair.world.run(milliseconds(5));
  EXPECT_EQ(pair.b.frames, std::vector<std::string>{"found"});
}

TEST(KeyExchange, APeerWithoutAnAddressCalls) {
  TunnelWorld world;
  TunnelNode a{world, 1};
  TunnelNode b{world, 2};
  a.core.set_peer({b.key(), {}, {}}, world.now());
  b.meet(a);
  EXPECT_FALSE(a.send(b, ""));
  EXPECT_TRUE(world.heard.empty());
  b.send(a, "");
  world.run(seconds(1));
  EXPECT_TRUE(a.send(b, "x"));
}

TEST(KeyExchange, RetriesSpreadOutAndEnd) {
  TunnelWorld world;
  TunnelNode a{world, 1};
  TunnelNode absent{world, 2};
  world.leave(absent);
  a.meet(absent);
  a.send(absent, "");
  Instant last = world.now();
  std::vector<Duration> gaps;
  for (size_t seen = 1; world.now() < Instant{} + seconds(200); world.run(milliseconds(10))) {
    if (world.heard.size() == seen) continue;
    seen = world.heard.size();
    gaps.push_back(world.now() - last);
    last = world.now();
  }
  ASSERT_GE(gaps.size(), 10U);
  EXPECT_LE(gaps.size(), 15U);
  for (size_t i = 0; i < gaps.size(); ++i) {
    const Duration least = std::min<Duration>(seconds(1 << std::min<size_t>(i, 3)), seconds(8));
    EXPECT_GE(gaps[i], least - milliseconds(20));
    EXPECT_LE(gaps[i], least * 5 / 4 + milliseconds(20));
  }
  EXPECT_EQ(a.core.next_deadline(), Instant::max());
}

TEST(KeyExchange, WhoIsRemovedHasNoKeysAndIsAStranger) {
  Pair pair;
  pair.connect();
  const Bytes late = pair.b.sealed(pair.a, "late");
  pair.a.core.remove_peer(pair.b.key());
  pair.a.settle();
  EXPECT_TRUE(pair.a.sessions.empty());
  EXPECT_EQ(pair.a.core.next_deadline(), Instant::max());
  EXPECT_EQ(pair.a.take(pair.b.address, late), TunnelDrop::kUnknownIndex);
  TunnelNode again(pair.world, 2, {1'700'000'100'000'000'000});
  again.meet(pair.a);
  again.send(pair.a, "");
  const size_t heard = pair.world.heard.size();
  pair.world.run(milliseconds(500));
  EXPECT_EQ(pair.world.heard.size(), heard) << "and gets no answer";
  EXPECT_EQ(pair.a.core.dropped(TunnelDrop::kUnknownPeer), 1U);
}

TEST(KeyExchange, AThousandPeersAfterARestart) {
  TunnelWorld world;
  TunnelNode hub{world, 1};
  std::vector<std::unique_ptr<SeededRng>> rngs;
  std::vector<std::unique_ptr<KeyExchange>> peers;
  std::map<HostPort, size_t> by_address;
  for (uint32_t i = 0; i < 1000; ++i) {
    crypto::SecretKey secret;
    SeededRng(i + 1000).fill(secret);
    const KeyPair self = KeyPair::from_secret(secret);
    const HostPort address{Ip::v4(0x0a000000U + i), 4790};
    rngs.push_back(std::make_unique<SeededRng>(i));
    peers.push_back(std::make_unique<KeyExchange>(self, as_bytes(kTunnelContext), *rngs.back(),
                                                  world.now(), WallTime{1}));
    peers.back()->set_peer({hub.key(), hub.address, {}}, world.now());
    by_address[address] = i;
    hub.core.set_peer({self.public_key, address, {}}, world.now());
    hub.core.want(self.public_key, world.now());
  }
  size_t ready = 0;
  std::vector<SentPacket> under_way;
  for (int round = 0; round < 4; ++round) {
    for (const KeyEffect& effect : hub.core.take_effects()) {
      ready += std::holds_alternative<UseKeys>(effect) ? 1 : 0;
      const auto* send = std::get_if<SendPacket>(&effect);
      if (send == nullptr) continue;
      KeyExchange& peer = *peers[by_address.at(send->to)];
      peer.receive(hub.address, send->packet, world.now());
      for (const KeyEffect& answer : peer.take_effects()) {
        const auto* back = std::get_if<SendPacket>(&answer);
        if (back != nullptr) under_way.push_back({send->to, hub.address, back->packet});
      }
    }
    for (const SentPacket& sent : std::exchange(under_way, {})) {
      hub.core.receive(sent.from, sent.packet, world.now());
    }
  }
  EXPECT_EQ(ready, 1000U);
  EXPECT_GT(hub.core.next_deadline(), world.now()) << "and nobody is looked at until then";
}

}  // namespace
}  // namespace shoal::vxlan
