// What a relay forwards and what it refuses. docs/protocol/relays.md names these tests.
#include <gtest/gtest.h>

#include "tests/fakes/relay_member.h"
#include "tests/fakes/site_world.h"
#include "vxlan/crypt/relay_budget.h"

namespace shoal::vxlan {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

template <typename Effect>
std::vector<Effect> effects_of(const std::vector<TunnelEffect>& effects) {
  std::vector<Effect> found;
  for (const TunnelEffect& effect : effects) {
    if (const auto* one = std::get_if<Effect>(&effect)) found.push_back(*one);
  }
  return found;
}

class Relay : public ::testing::Test {
 protected:
  Relay() { core.set_role({.relay = true}, {}); }

  // A relay cannot open the packet in an envelope, so any key will do.
  static Bytes message_of(uint32_t session) {
    return seal_message(session, kOldestTunnelVersion, 0, encode_message(PathProbe{}), {});
  }
  static RelayEnvelope to(const PublicKey& peer, uint32_t session = 7) {
    return {false, peer, message_of(session)};
  }

  SeededRng rng{1};
  TunnelCore core{RelayMember::identity(0), {}, RelayMember::address_of(0), rng, {}, WallTime{1}};
  RelayMember a{1, core};
  RelayMember b{2, core};
  RelayMember c{3, core};
};

TEST_F(Relay, NamesTheSourceAndRoutesItsRecords) {
  const auto effects = a.send(to(b.key()));
  const auto& route = std::get<SetRelayRoute>(effects.at(0));
  EXPECT_EQ(route.from, a.address);
  EXPECT_EQ(route.session, 7U);
  EXPECT_EQ(route.to, b.address);
  EXPECT_EQ(b.messages_in(effects),
            (std::vector<TunnelMessage>{RelayEnvelope{true, a.key(), message_of(7)}}));
  core.tick(Instant{} + RelayTable::kLifetime);
  EXPECT_EQ(effects_of<SetRelayRoute>(core.take_effects()).at(0).to, std::nullopt);
}

TEST_F(Relay, ServesOnlyMembersAndOnlyIfItIsARelay) {
  EXPECT_TRUE(a.send(to(RelayMember::identity(66).public_key)).empty());
  EXPECT_TRUE(a.send(to(a.key())).empty());
  a.send(to(b.key()));
  core.set_role({}, {});
  EXPECT_EQ(effects_of<SetRelayRoute>(core.take_effects()).at(0).to, std::nullopt);
  EXPECT_TRUE(a.send(to(b.key())).empty());
  EXPECT_EQ(core.drops().refused, 3U);
}

TEST_F(Relay, ARemovedNodeLosesItsRoutesAtOnce) {
  a.send(to(b.key()));
  b.send(to(a.key()));
  b.send(to(c.key(), 8));
  core.remove_peer(a.key(), {});
  const auto routes = effects_of<SetRelayRoute>(core.take_effects());
  ASSERT_EQ(routes.size(), 2U);
  for (const SetRelayRoute& route : routes) EXPECT_TRUE(route.session == 7 && !route.to);
  EXPECT_TRUE(a.send(to(b.key())).empty());
  EXPECT_TRUE(b.send(to(a.key())).empty());
}

TEST_F(Relay, ChangedOrReplayedEnvelopesDoNothing) {
  const Bytes packet = a.seal(encode_message(to(b.key())));
  for (size_t bit = 0; bit < 8 * packet.size(); ++bit) {
    Bytes changed = packet;
    changed[bit / 8] ^= static_cast<uint8_t>(1 << bit % 8);
    core.receive(a.address, changed, {});
    ASSERT_TRUE(core.take_effects().empty()) << bit;
  }
  core.receive(a.address, packet, {});
  EXPECT_FALSE(core.take_effects().empty());
  core.receive(RelayMember::address_of(66), packet, {});
  EXPECT_TRUE(core.take_effects().empty());
}

TEST_F(Relay, ForwardsOnlyOnce) {
  RelayMember other(4, core, /*relay=*/true);
  const Bytes inner = a.seal(encode_message(to(b.key())));
  EXPECT_TRUE(other.send(RelayEnvelope{true, a.key(), inner}).empty());
  EXPECT_EQ(core.drops().malformed, 1U);
}

TEST_F(Relay, AnOrdinaryMemberCannotPoseAsOne) {
  const Bytes probe = a.seal(encode_message(PathProbe{}));
  EXPECT_TRUE(b.send(RelayEnvelope{true, a.key(), probe}).empty());
  EXPECT_EQ(core.drops().refused, 1U);
}

TEST_F(Relay, ARelayedPacketDoesNotReplaceTheDirectAddress) {
  RelayMember other(4, core, /*relay=*/true);
  auto effects = other.send(RelayEnvelope{true, a.key(), a.seal(encode_message(PathProbe{}))});
  EXPECT_FALSE(other.messages_in(effects).empty()) << "The reply goes through the relay.";
  EXPECT_TRUE(effects_of<UseKeys>(effects).empty());
  core.renew(a.key(), {});
  EXPECT_EQ(effects_of<SendPacket>(core.take_effects()).at(0).to, a.address);
}

TEST_F(Relay, AMemberCannotTakeAnothersRoute) {
  a.send(to(b.key()));
  EXPECT_EQ(effects_of<SetRelayRoute>(b.send(to(c.key()))).at(0).from, b.address);
  EXPECT_TRUE(a.send(to(c.key())).empty()) << "One number has one destination.";
}

TEST_F(Relay, OneMembersFloodIsBounded) {
  for (int i = 0; i < TunnelCore::kEnvelopesPerSecond + 100; ++i) a.send(to(b.key()));
  EXPECT_EQ(core.drops().rate_limited, 100U);
  EXPECT_EQ(b.messages_in(c.send(to(b.key()))).size(), 1U);

  RelayTable table;
  uint32_t session = 0;
  while (table.bind({a.key(), a.address}, session, {b.key(), b.address}, {})) ++session;
  EXPECT_EQ(session, RelayTable::kMaxRoutesOfMember);
  EXPECT_TRUE(table.bind({c.key(), c.address}, 1, {b.key(), b.address}, {}));
}

TEST_F(Relay, OffersOfSpecialAddressesAreIgnored) {
  for (const char* text : {"127.0.0.1:53", "0.0.0.0:53", "224.0.0.1:53", "169.254.0.1:53",
                           "[2001:db8::1]:53", "192.0.2.0:7947"}) {
    const auto effects = a.send(AddressOffer{true, {{HostPort::parse(text).value(), false}}});
    EXPECT_TRUE(effects.empty()) << text;
  }
  const HostPort usable = RelayMember::address_of(9);
  EXPECT_EQ(effects_of<SendPacket>(a.send(AddressOffer{true, {{usable, false}}})).at(0).to, usable);
}

// Each sender offers datagrams of 20 us as fast as the lane takes them. Returns their CPU times.
std::vector<Duration> flood_relay(RelayBudget& budget, uint8_t senders, Instant now) {
  std::vector<Duration> used(senders);
  for (int i = 0; i < 2000; ++i) {
    for (uint8_t sender = 0; sender < senders; ++sender) {
      if (!budget.admits(RelayMember::address_of(sender), false, now)) continue;
      budget.charge(RelayMember::address_of(sender), 60'000, microseconds(20));
      used[sender] += microseconds(20);
    }
  }
  return used;
}

TEST(RelayBudget, SendersShareHalfOfACpuAndAQuietOneIsServed) {
  RelayBudget budget;
  Instant now;
  for (const uint8_t senders : {1, 2, 10}) {
    now = now + RelayBudget::kPeriod;
    const auto [least, most] = std::ranges::minmax(flood_relay(budget, senders, now));
    EXPECT_LE(most - least, microseconds(100));
    EXPECT_LE(most * senders, RelayBudget::kPeriod / 2);
    EXPECT_GE(most * senders, RelayBudget::kPeriod * 2 / 5);
    EXPECT_TRUE(budget.admits(RelayMember::address_of(99), false, now));
  }
}

// If all packets of a TCP connection are dropped for a while, it pauses for at least 200 ms.
TEST(RelayBudget, ASenderAboveItsShareIsSlowedButNotCutOff) {
  constexpr Duration kCost = microseconds(20);
  constexpr Duration kRun = seconds(2);
  for (const uint8_t senders : {1, 2, 4}) {
    RelayBudget budget;
    std::vector<Instant> served(senders);
    std::vector<Duration> used(senders);
    Duration longest_gap{};
    uint8_t sender = 0;
    for (Instant now; now < Instant{} + kRun; now = now + kCost) {
      sender = (sender + 1) % senders;
      longest_gap = std::max(longest_gap, now - served[sender]);
      if (!budget.admits(RelayMember::address_of(sender), false, now)) continue;
      budget.charge(RelayMember::address_of(sender), 60'000, kCost);
      served[sender] = now;
      used[sender] += kCost;
    }
    EXPECT_LT(longest_gap, milliseconds(2)) << +senders;
    const auto [least, most] = std::ranges::minmax(used);
    EXPECT_LE(most * senders, kRun / 2) << +senders;
    EXPECT_GE(least * senders, kRun * 2 / 5) << +senders;
  }
}

TEST(RelayBudget, ACongestedLinkIsLeftToQuietSenders) {
  RelayBudget budget;
  const HostPort bulk = RelayMember::address_of(1);
  ASSERT_TRUE(budget.admits(bulk, true, {}));
  budget.charge(bulk, RelayBudget::kQuietBytes, {});
  EXPECT_FALSE(budget.admits(bulk, true, {}));
  EXPECT_TRUE(budget.admits(bulk, false, {}));
  EXPECT_TRUE(budget.admits(RelayMember::address_of(2), true, {}));
}

// A relay's lanes are faster than its key exchange, so a record could overtake its route's probe.
TEST(RelayedSites, NewKeysAreUsedOnlyWhenTheRelayHasTheirRoute) {
  SiteWorld world;
  const SiteNode& relay = world.add_relay();
  SiteNode& a = world.add_node(&world.add_router(true));
  SiteNode& b = world.add_node(&world.add_router(true));
  world.start_all();
  world.talk(a, b, seconds(1));
  const uint32_t old_keys = a.sealing.at(b.key()).index;
  a.core->renew(b.key(), world.now);
  world.settle(a);
  for (int i = 0; i < 200; ++i) {
    world.run(milliseconds(1));
    const uint32_t session = a.sessions.at(a.sealing.at(b.key()).index).remote_index;
    ASSERT_TRUE(relay.routes.contains({a.core->observed().at(0), session})) << i;
  }
  EXPECT_NE(a.sealing.at(b.key()).index, old_keys);
}

TEST(RelayedSites, TheRelayHoldsNoKeyOfTheSessionsThatItCarries) {
  SiteWorld world;
  SiteNode& relay = world.add_relay();
  SiteNode& a = world.add_node(&world.add_router(true));
  SiteNode& b = world.add_node(&world.add_router(true));
  world.start_all();
  world.talk(a, b, seconds(2));
  EXPECT_GT(relay.forwarded, 30U);
  EXPECT_EQ(relay.sessions.size(), 2U) << "It has one with each node.";
  EXPECT_TRUE(relay.received.empty());

  // The other node need not know of the removal.
  relay.core->remove_peer(a.key(), world.now);
  world.settle(relay);
  world.run(milliseconds(100));
  EXPECT_EQ(world.talk(a, b, seconds(30)), seconds(30));
}

}  // namespace
}  // namespace shoal::vxlan
