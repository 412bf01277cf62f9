// Path selection between whole nodes, with seeded routers, losses and failures.
#include "vxlan/crypt/path_selector.h"

#include <gtest/gtest.h>

#include "tests/fakes/site_world.h"

namespace shoal::vxlan {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr uint64_t kSiteSeeds = 10;

// gtest prints a number better than a duration.
int64_t in_ms(Duration duration) { return duration / milliseconds(1); }

// Two relays, and two nodes with the same private address behind two routers.
struct TwoSites : SiteWorld {
  TwoSites(uint64_t seed, bool random_a, bool random_b)
      : SiteWorld(seed), a(add_node(&add_router(random_a))), b(add_node(&add_router(random_b))) {}
  void connect() {
    start_all();
    talk(a, b, seconds(3));
  }
  SiteNode& relay_of(const SiteNode& from, const SiteNode& to) {
    return from.core->path(to.key()).relay == first.key() ? first : second;
  }

  SiteNode& first = add_relay();
  SiteNode& second = add_relay();
  SiteNode& a;
  SiteNode& b;
};

TEST(PathSelection, PunchesWhereBothRoutersKeepPortsAndRelaysOtherwise) {
  for (uint64_t seed = 0; seed < 16; ++seed) {
    SCOPED_TRACE(seed);
    TwoSites world(seed, (seed & 1) != 0, (seed & 2) != 0);
    world.a.router->firewall = (seed & 4) != 0;
    world.b.router->firewall = (seed & 8) != 0;
    ASSERT_EQ(world.a.address, world.b.address);
    world.start_all();
    EXPECT_LE(in_ms(world.talk(world.a, world.b, seconds(2))), 300);
    const bool direct = seed % 4 == 0;
    const PathKind expected = direct ? PathKind::kDirect : PathKind::kRelayed;
    EXPECT_EQ(world.a.path(world.b), expected);
    EXPECT_EQ(world.b.path(world.a), expected);
    EXPECT_EQ(world.a.core->path(world.b.key()).rtt, milliseconds(direct ? 20 : 40));
    EXPECT_EQ(world.a.core->observed().at(0).ip, world.a.router->address);
  }
}

TEST(PathSelection, RekeyingLosesNoFrameOnAnyPath) {
  for (const bool random : {false, true}) {
    TwoSites world(1, random, random);
    world.connect();
    EXPECT_EQ(in_ms(world.talk(world.a, world.b, minutes(7))), 0);
  }
}

TEST(PathSelection, NodesBehindOneRouterUseTheirLan) {
  for (uint64_t seed = 0; seed < 4; ++seed) {
    SiteWorld world(seed);
    SiteNode& relay = world.add_relay();
    SiteRouter& router = world.add_router((seed & 1) != 0);
    router.hairpin = (seed & 2) != 0;
    SiteNode& a = world.add_node(&router);
    SiteNode& b = world.add_node(&router);
    // This one has a's address, and its probes of b's address reach its own neighbor.
    SiteRouter& elsewhere = world.add_router(true);
    SiteNode& twin = world.add_node(&elsewhere);
    SiteNode& neighbor = world.add_node(&elsewhere);
    world.start_all();
    world.talk(a, b, seconds(2));
    world.talk(twin, b, seconds(2));
    EXPECT_EQ(a.sealing.at(b.key()).to, b.address);
    EXPECT_EQ(b.sealing.at(a.key()).to, a.address);
    EXPECT_EQ(in_ms(world.talk(twin, b, seconds(20))), 0);
    EXPECT_EQ(twin.path(b), PathKind::kRelayed);
    EXPECT_TRUE(neighbor.received.empty());
    SiteWorld::stop(relay);
    EXPECT_EQ(in_ms(world.talk(a, b, minutes(4))), 0) << "The LAN needs no relay any more.";
  }
}

TEST(PathSelection, APublicNodeReachesANodeBehindAnyRouterDirectly) {
  SiteWorld world;
  world.add_relay();
  SiteNode& server = world.add_node();
  SiteNode& home = world.add_node(&world.add_router(true));
  world.start_all();
  for (int i = 0; i < 20; ++i) {
    world.send_frame(server, home);
    world.run(SiteWorld::kStep);
  }
  EXPECT_GE(home.received[server.key()], 18U);
  EXPECT_EQ(server.path(home), PathKind::kDirect);
  EXPECT_EQ(home.path(server), PathKind::kDirect);
}

TEST(PathSelection, IdleNodesOutliveTheirRoutersMappings) {
  for (const bool random : {false, true}) {
    TwoSites world(1, random, random);
    world.a.router->timeout = world.b.router->timeout = seconds(15);
    world.connect();
    world.run(seconds(100));
    EXPECT_EQ(in_ms(world.talk(world.a, world.b, seconds(2))), 0);
    world.run(minutes(10));
    EXPECT_EQ(world.a.path(world.b), PathKind::kNone) << "Only the tunnels to relays stay.";
    EXPECT_EQ(in_ms(world.talk(world.first, world.b, seconds(1))), 0);
    EXPECT_LE(in_ms(world.talk(world.a, world.b, seconds(2))), 300);
  }
}

TEST(PathSelection, AnotherRelayTakesOver) {
  for (uint64_t seed = 0; seed < kSiteSeeds; ++seed) {
    TwoSites world(seed, true, true);
    world.connect();
    SiteNode& used = world.relay_of(world.a, world.b);
    SiteWorld::stop(used);
    EXPECT_LE(in_ms(world.talk(world.a, world.b, seconds(10))), 3000) << seed;
    EXPECT_NE(&world.relay_of(world.a, world.b), &used);
  }
}

TEST(PathSelection, TheOnlyRelayRestarts) {
  for (uint64_t seed = 0; seed < kSiteSeeds; ++seed) {
    TwoSites world(seed, true, true);
    world.second.relay = false;
    world.connect();
    world.start(world.first);
    EXPECT_LE(in_ms(world.talk(world.a, world.b, seconds(10))), 4000) << seed;
  }
}

TEST(PathSelection, ARouterGetsANewAddressOrForgetsItsMappings) {
  for (uint64_t seed = 0; seed < 2 * kSiteSeeds; ++seed) {
    SCOPED_TRACE(seed);
    const bool random = (seed & 1) != 0;
    TwoSites world(seed, random, random);
    world.connect();
    SiteRouter& router = *world.b.router;
    router.renumber((seed & 2) != 0 ? router.address : world.next_public_address());
    EXPECT_LE(in_ms(world.talk(world.a, world.b, seconds(15))), 3000);
    EXPECT_EQ(world.a.path(world.b), random ? PathKind::kRelayed : PathKind::kDirect);
  }
}

TEST(PathSelection, ARelayBridgesABrokenLinkUntilItIsRepaired) {
  for (uint64_t seed = 0; seed < 2 * kSiteSeeds; ++seed) {
    SCOPED_TRACE(seed);
    SiteWorld world(seed);
    SiteNode& relay = world.add_relay();
    SiteNode& a = world.add_node();
    SiteNode& b = world.add_node();
    world.start_all();
    if ((seed & 1) != 0) world.talk(a, b, seconds(3));  // Otherwise the link never worked.
    EXPECT_EQ(relay.packets_sent, 0U);
    world.broken.insert({&a, &b});
    if ((seed & 2) != 0) world.broken.insert({&b, &a});
    EXPECT_LE(in_ms(world.talk(a, b, seconds(10))), 3000);
    EXPECT_EQ(a.path(b), PathKind::kRelayed);
    world.broken.clear();
    EXPECT_EQ(in_ms(world.talk(a, b, seconds(3))), 0);
    EXPECT_EQ(a.sealing.at(b.key()).to, b.address);
    EXPECT_EQ(b.sealing.at(a.key()).to, a.address);
  }
}

TEST(PathSelection, AnIdleLanStaysSilentEvenWithDeadRelays) {
  SiteWorld world;
  SiteNode& first = world.add_relay();
  SiteNode& second = world.add_relay();
  SiteNode& a = world.add_node();
  SiteNode& b = world.add_node();
  world.start_all();
  EXPECT_EQ(a.packets_sent, 0U);
  world.talk(a, b, seconds(3));
  world.run(KeyExchange::kRekey);  // Keys that were used are renewed once.
  const size_t sent = a.packets_sent;
  world.run(seconds(150));
  EXPECT_EQ(a.packets_sent, sent);

  for (SiteNode* node : {&first, &second, &b}) SiteWorld::stop(*node);
  for (const SiteNode* node : {&first, &second, &b}) world.send_frame(a, *node);
  world.run(seconds(5));
  EXPECT_EQ(a.path(b), PathKind::kNone);
  world.run(minutes(10));
  EXPECT_EQ(a.core->next_deadline(), Instant::max());
}

TEST(PathSelection, ARestartedPeerIsFoundThroughTheRelay) {
  TwoSites world(1, true, true);
  world.connect();
  world.start(world.b);
  for (int i = 0; i < 40; ++i) {
    world.b.received.clear();
    world.send_frame(world.a, world.b);
    world.run(SiteWorld::kStep);
  }
  EXPECT_EQ(world.b.received[world.a.key()], 1U);
}

TEST(PathSelection, ACheckIsAnsweredOnAnyPath) {
  TwoSites world(1, true, true);
  world.second.relay = false;
  world.start_all();
  for (int round = 0; round < 2; ++round) {  // without keys, and with them
    for (const SiteNode* peer : {&world.b, &world.second}) {
      const Instant asked = world.now;
      world.a.core->check(peer->key(), asked);
      world.settle(world.a);
      world.run(milliseconds(200));
      EXPECT_GT(world.a.core->keys().heard_at(peer->key()), asked);
      world.run(seconds(3));
    }
  }
}

TEST(PathSelection, ASiteWithoutUdpUsesAStreamUntilUdpWorks) {
  for (uint64_t seed = 0; seed < 4; ++seed) {
    SCOPED_TRACE(seed);
    TwoSites world(seed, (seed & 1) != 0, false);
    world.a.router->passes_udp = false;
    world.b.router->passes_udp = (seed & 2) != 0;
    world.start_all();
    EXPECT_LE(in_ms(world.talk(world.a, world.b, seconds(10))), 5000);
    EXPECT_EQ(in_ms(world.talk(world.a, world.b, minutes(3))), 0);
    EXPECT_TRUE(world.a.core->path(world.b.key()).over_tcp);
    EXPECT_TRUE(world.a.core->observed().empty());
    world.a.router->passes_udp = world.b.router->passes_udp = true;
    EXPECT_LE(in_ms(world.talk(world.a, world.b, seconds(40))), 1500);
    for (const SiteNode* peer : {&world.b, &world.first, &world.second}) {
      EXPECT_FALSE(world.a.core->path(peer->key()).over_tcp);
      EXPECT_FALSE(peer->core->path(world.a.key()).over_tcp);
    }
  }
}

TEST(PathSelection, AStreamTakesOverFromUdpAndOutlivesItsConnections) {
  for (uint64_t seed = 0; seed < kSiteSeeds; ++seed) {
    SCOPED_TRACE(seed);
    TwoSites world(seed, seed % 2 == 0, false);
    world.connect();
    world.a.router->passes_udp = false;
    EXPECT_LE(in_ms(world.talk(world.a, world.b, seconds(15))), 8000);
    world.a.router->renumber(world.next_public_address());
    EXPECT_LE(in_ms(world.talk(world.a, world.b, seconds(10))), 5000);
    SiteWorld::stop(world.relay_of(world.a, world.b));
    EXPECT_LE(in_ms(world.talk(world.a, world.b, seconds(10))), 5000);
    EXPECT_TRUE(world.a.core->path(world.b.key()).over_tcp);
  }
}

TEST(PathSelection, AnIdleHostWithAClosedPortCanBeCalled) {
  using Firewall = SiteNode::Firewall;
  // The bits of `closed` stand for the relay, the caller and the callee.
  for (uint64_t closed = 1; closed < 8; ++closed) {
    for (const Firewall firewall : {Firewall::kStateful, Firewall::kClosed}) {
      SCOPED_TRACE(::testing::Message() << closed << " " << static_cast<int>(firewall));
      SiteWorld world(closed);
      world.holds_relays = true;
      SiteNode& relay = world.add_relay();
      SiteNode& a = world.add_node();
      SiteNode& b = world.add_node();
      for (size_t i = 0; i < 3; ++i) {
        if ((closed >> i & 1) != 0) world.nodes[i].firewall = firewall;
      }
      world.start_all();
      world.run(minutes(5));
      for (SiteNode* caller : {&a, &relay}) {
        for (int i = 0; i < 30; ++i) {
          world.send_frame(*caller, b);
          world.run(SiteWorld::kStep);
        }
        EXPECT_GT(b.received[caller->key()], 0U);
      }
      world.talk(a, b, seconds(5));
      EXPECT_EQ(in_ms(world.talk(a, b, minutes(3))), 0);
      // Both ends send, which opens a stateful firewall.
      if (firewall == Firewall::kStateful) {
        EXPECT_EQ(a.sealing.at(b.key()).to, b.address);
      }
    }
  }
}

TEST(PathSelection, AStreamOnALanIsKeptBusyAndReturnsAfterTheRelaysRestart) {
  SiteWorld world;
  world.holds_relays = true;
  SiteNode& relay = world.add_relay();
  SiteNode& node = world.add_node();
  node.firewall = SiteNode::Firewall::kClosed;
  world.start_all();
  for (int round = 0; round < 2; ++round) {
    world.run(seconds(20));
    EXPECT_TRUE(node.core->path(relay.key()).over_tcp);
    EXPECT_LE(in_ms(world.now - relay.core->keys().heard_at(node.key()).value_or(Instant())), 2500);
    world.start(relay);
  }
}

TEST(PathSelection, RandomLossChangesNeitherTheTransportNorTheMtu) {
  for (uint64_t seed = 0; seed < kSiteSeeds; ++seed) {
    SCOPED_TRACE(seed);
    TwoSites world(seed, true, true);
    world.delay = milliseconds(80);
    world.connect();
    world.loss_percent = 3;
    for (int second = 0; second < 150; ++second) {
      world.talk(world.a, world.b, seconds(1));
      ASSERT_FALSE(world.a.core->path(world.b.key()).over_tcp);
      ASSERT_EQ(world.a.core->max_datagram(world.b.key()), std::nullopt);
    }
  }
}

// The first address is private, or it is of a family that the site does not have.
TEST(PathSelection, ARelayIsReachedAtItsSecondAddress) {
  for (const bool ipv6 : {false, true}) {
    SiteWorld world;
    SiteNode& relay = world.add_relay();
    SiteNode& cloud = world.add_node();
    SiteNode& home = world.add_node(&world.add_router(true));
    if (ipv6) home.router->address = *Ip::parse("2001:db8::2");
    relay.second_address =
        HostPort{ipv6 ? *Ip::parse("2001:db8::1") : world.next_public_address(), SiteWorld::kPort};
    relay.needs_second = cloud.needs_second = {&home};
    world.start_all();
    EXPECT_LE(in_ms(world.talk(home, cloud, seconds(6))), 3000);
    EXPECT_EQ(in_ms(world.talk(home, cloud, minutes(3))), 0);
    EXPECT_EQ(home.sealing.at(cloud.key()).to, relay.second_address);
  }
}

TEST(PathSelection, NeighborsThatRememberEachOtherNeedNoUplinkAfterRestarts) {
  SiteWorld world;
  world.add_relay();
  SiteRouter& router = world.add_router(true);
  SiteNode& a = world.add_node(&router);
  SiteNode& b = world.add_node(&router);
  router.has_uplink = false;
  world.start_all();
  ASSERT_EQ(in_ms(world.talk(a, b, seconds(10))), 10'000);
  a.remembered[b.key()] = b.address;
  world.start_all();
  EXPECT_LE(in_ms(world.talk(a, b, seconds(6))), 3000);
  EXPECT_EQ(in_ms(world.talk(a, b, minutes(3))), 0);
}

TEST(PathSelection, BothEndsFindTheMtuOfALineThatIsNarrowInOneDirection) {
  for (uint64_t seed = 0; seed < 2 * kSiteSeeds; ++seed) {
    SCOPED_TRACE(seed);
    TwoSites world(seed, (seed & 1) != 0, false);
    size_t& limit = (seed & 2) != 0 ? world.a.router->max_upstream : world.a.router->max_downstream;
    world.connect();
    world.loss_percent = seed % 3;
    for (int change = 0; change < 3; ++change) {
      limit = 600 + world.rng.below(SiteWorld::kMaxDatagram - 600);
      world.talk(world.a, world.b, seconds(40));
      EXPECT_EQ(world.a.core->max_datagram(world.b.key()), limit);
      EXPECT_EQ(world.b.core->max_datagram(world.a.key()), limit);
    }
    limit = SIZE_MAX;
    world.talk(world.a, world.b, seconds(40));
    EXPECT_EQ(world.a.core->max_datagram(world.b.key()), std::nullopt);
  }
}

// One random fault. It leaves at least one relay that all nodes can reach.
void disturb_sites(SiteWorld& world) {
  SiteNode& node = world.nodes[2 + world.rng.below(world.nodes.size() - 2)];
  const SiteNode& other = world.nodes[1 + world.rng.below(world.nodes.size() - 1)];
  SiteNode& relay = world.nodes[1];
  const uint64_t fault = world.rng.below(6);
  if (fault == 0 && node.router != nullptr) node.router->renumber(world.next_public_address());
  if (fault == 1) world.start(node);
  if (fault == 2) relay.core ? SiteWorld::stop(relay) : world.start(relay);
  if (fault == 3) world.broken.insert({&node, &other});
  if (fault == 4) world.broken.clear();
  if (fault == 5) world.run(seconds(world.rng.below(200)));
}

TEST(PathSelection, EveryPairRecoversFromRandomFaults) {
  for (uint64_t seed = 0; seed < 3 * kSiteSeeds; ++seed) {
    SiteWorld world(seed);
    world.add_relay();
    world.add_relay();
    world.add_node();
    for (int site = 0; site < 3; ++site) {
      SiteRouter& router = world.add_router(world.rng.below(2) == 0);
      router.hairpin = world.rng.below(2) == 0;
      router.firewall = world.rng.below(2) == 0;
      router.passes_udp = seed < 2 * kSiteSeeds || world.rng.below(2) == 0;
      for (int i = 0; i <= site % 2; ++i) world.add_node(&router);
    }
    world.delay = milliseconds(1 + world.rng.below(40));
    world.jitter = milliseconds(world.rng.below(20));
    world.start_all();
    for (int round = 0; round < 15; ++round) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", round " + std::to_string(round));
      const size_t one = world.rng.below(5);
      SiteNode& a = world.nodes[2 + one];
      SiteNode& b = world.nodes[2 + (one + 1 + world.rng.below(4)) % 5];
      world.loss_percent = world.rng.below(20);
      world.talk(a, b, seconds(3));
      world.loss_percent = 0;
      world.talk(a, b, seconds(3));
      disturb_sites(world);
      EXPECT_LE(in_ms(world.talk(a, b, seconds(8))), 5000);
    }
  }
}

}  // namespace
}  // namespace shoal::vxlan
