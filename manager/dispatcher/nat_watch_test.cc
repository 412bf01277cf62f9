// How the leader recognizes nodes behind NAT, and gives out virtual addresses.
#include <gmock/gmock.h>

#include "manager/dispatcher/dispatcher_fixture.h"
#include "manager/dispatcher/peer_address.h"
#include "model/nat.h"

namespace shoal::manager {
namespace {

class NatDetection : public DispatcherTest {
 protected:
  NatDetection() { connect('m', Ip::v4({192, 0, 2, 1}), Ip::v4({192, 0, 2, 1})); }

  // The node's host has `own`, and the leader sees `observed`.
  void connect(char c, const Ip& own, const Ip& observed, std::optional<Ip> source = {}) {
    if (store_.node(node_id(c)) == nullptr) add_node(c);
    if (streams_.contains(c)) dispatcher_.closed(streams_[c], now_);
    streams_[c] = ++last_stream_;
    NodeDescription description;
    description.hostname = std::string(1, c);
    description.state_version = state_version();
    description.features = {kTunnelFeature};
    dispatcher_.opened(streams_[c], node_id(c), now_);
    dispatcher_.registered(streams_[c], description, {{}, HostPort{own, 7946}, own}, now_, {},
                           {observed, source.value_or(own), forwarded_});
    pump();
  }
  // Plays the server and the nodes, which keep their sessions alive.
  void pass(Duration time) {
    for (const Instant end = now_ + time; now_ < end;) {
      now_ = now_ + kNatCheckInterval;
      for (const auto& [c, stream] : streams_) dispatcher_.heard(stream, now_);
      for (const AddressCheck& check : dispatcher_.nat().due(now_)) {
        const char c = check.node.view().front();
        dispatcher_.nat().observe(check.node,
                                  silent_.contains(c) ? std::nullopt : std::optional(now_),
                                  reachable_.contains(c) ? std::optional(now_) : std::nullopt);
      }
      pump();
    }
  }
  void connect_hidden(char c) {
    connect(c, private_, router_);
    pass(seconds(3));
  }
  const NodeAddresses& addresses(char c) { return store_.node(node_id(c))->addresses; }
  ClusterInfo last_info(char c) { return told<ClusterInfo>(streams_.at(c)).back(); }

  const Ip private_ = Ip::v4({192, 168, 1, 2});
  const Ip router_ = Ip::v4({198, 51, 100, 7});
  const Ip public_ = Ip::v4({192, 0, 2, 9});
  std::map<char, StreamId> streams_;
  StreamId last_stream_ = 0;
  bool forwarded_ = false;
  std::set<char> reachable_;  // at the advertised address
  std::set<char> silent_;     // in gossip
};

TEST_F(NatDetection, ANodeThatDoesNotAnswerAtItsAddressIsBehindNat) {
  connect('a', private_, router_);
  pass(seconds(1));
  EXPECT_TRUE(last_info('a').checking_nat);
  EXPECT_FALSE(addresses('a').nat_address);
  pass(seconds(2));
  EXPECT_FALSE(last_info('a').checking_nat);
  EXPECT_EQ(last_info('a').node.addresses.nat_address, router_);
  EXPECT_EQ(addresses('a').data_path, private_);
  ASSERT_TRUE(addresses('a').virtual_address);
  EXPECT_TRUE(is_virtual(*addresses('a').virtual_address));
  EXPECT_THAT(last_info('m').gossip_seeds,
              testing::Contains(HostPort{*addresses('a').virtual_address, 7946}));
  EXPECT_TRUE(addresses('m').virtual_address);
  EXPECT_FALSE(virtual_address_in_use(addresses('m')));
}

TEST_F(NatDetection, AForwardedSessionDecidesOnlyForANewNodeOrAddress) {
  connect_hidden('a');
  connect('p', public_, public_);
  forwarded_ = true;
  connect('a', private_, private_);
  connect('p', public_, router_);
  connect_hidden('n');
  EXPECT_EQ(addresses('a').nat_address, router_);
  EXPECT_FALSE(addresses('p').nat_address);
  EXPECT_EQ(addresses('n').nat_address, router_);
  connect_hidden('p');
  EXPECT_EQ(addresses('p').nat_address, router_);
}

TEST_F(NatDetection, ProxiesSecondInterfacesAndForwardedPortsAreNotNat) {
  reachable_ = {'p'};
  connect('p', public_, router_);
  connect('i', private_, public_, public_);
  connect('f', router_, router_, private_);
  EXPECT_FALSE(last_info('i').checking_nat);
  EXPECT_FALSE(last_info('f').checking_nat);
  pass(seconds(1));
  EXPECT_FALSE(last_info('p').checking_nat);
  reachable_.clear();
  pass(seconds(30));
  for (const Node* node : store_.nodes()) {
    EXPECT_FALSE(node->addresses.nat_address || node->addresses.virtual_address);
  }
}

TEST_F(NatDetection, ANodeWithoutGossipGetsMoreTime) {
  silent_ = {'a'};
  connect('a', private_, router_);
  pass(kSilentNatCheckTime - seconds(1));
  EXPECT_FALSE(addresses('a').nat_address);
  pass(seconds(2));
  EXPECT_TRUE(addresses('a').nat_address);
}

TEST_F(NatDetection, ALeaderThatStalledJudgesNobodyAtOnce) {
  connect('a', private_, router_);
  pass(kNatCheckInterval);
  now_ = now_ + seconds(4);
  pass(kNatCheckInterval);
  EXPECT_FALSE(addresses('a').nat_address);
}

TEST_F(NatDetection, EqualPrivateAddressesGetDifferentVirtualOnes) {
  std::set<Ip> given;
  for (char c = 'a'; c < 'm'; ++c) connect(c, private_, router_);
  pass(seconds(3));
  for (const Node* node : store_.nodes()) given.insert(node->addresses.virtual_address.value());
  EXPECT_EQ(given.size(), store_.nodes().size());
  EXPECT_TRUE(closed_.empty());
}

TEST_F(NatDetection, TheVirtualAddressOutlastsLeadersRoutersAndMoves) {
  connect_hidden('a');
  const std::optional<Ip> first = addresses('a').virtual_address;
  dispatcher_.step_down(unavailable("an election"));
  dispatcher_.become_leader(now_);
  pump();
  EXPECT_EQ(virtual_address_in_use(addresses('a')), first);
  connect('a', private_, public_);
  EXPECT_EQ(addresses('a').nat_address, public_);
  connect('a', public_, public_);
  EXPECT_FALSE(addresses('a').nat_address);
  connect_hidden('a');
  EXPECT_EQ(virtual_address_in_use(addresses('a')), first);
}

TEST_F(NatDetection, ANodeThatAnswersLaterIsNoLongerBehindNat) {
  connect_hidden('a');
  reachable_ = {'a'};
  pass(kNatRecheckInterval);
  EXPECT_FALSE(addresses('a').nat_address);
}

TEST_F(NatDetection, ANodeBehindNatIsNeitherManagerNorRelay) {
  connect_hidden('a');
  const auto change = [&](const char c, const control::NodeChange& what) {
    return control::update_node(store_, std::string(1, c), node_id('m'), what, draw());
  };
  const Result<Command> promoted = change('a', {.role = Role::kManager});
  ASSERT_FALSE(promoted.ok());
  EXPECT_THAT(promoted.error().message, testing::HasSubstr("behind NAT at 198.51.100.7"));
  EXPECT_FALSE(change('a', {.labels = Labels{{kRelayLabel, "true"}}}).ok());
  EXPECT_FALSE(change('m', {.labels = Labels{{kRelayLabel, "yes"}}}).ok());

  EXPECT_TRUE(is_relay(*store_.node(node_id('m'))));
  apply(change('m', {.labels = Labels{{kRelayLabel, "false"}, {"rack", "1"}}}));
  pass(seconds(1));
  const std::vector<Node> sent = told<Assignments>(streams_.at('a')).back().nodes;
  ASSERT_EQ(sent.size(), 1U);
  EXPECT_EQ(sent[0].spec.labels, (Labels{{kRelayLabel, "false"}}));
  EXPECT_FALSE(is_relay(sent[0]));
}

TEST_F(NatDetection, AJoiningManagerBehindNatIsToldAndLeavesNothingBehind) {
  Node node;
  node.id = node_id('a');
  node.spec.role = Role::kManager;
  apply(control::create_node(store_, node, draw()));
  connect_hidden('a');
  EXPECT_FALSE(last_info('a').checking_nat);
  EXPECT_EQ(last_info('a').node.addresses.nat_address, router_);
  dispatcher_.closed(streams_.extract('a').mapped(), now_);
  pass(seconds(30));
  EXPECT_EQ(store_.node(node.id), nullptr);
  EXPECT_FALSE(addresses('m').virtual_address);
}

TEST(PeerAddress, ReadsGrpcsForms) {
  EXPECT_EQ(peer_address("ipv4:192.0.2.1:4711"), Ip::v4({192, 0, 2, 1}));
  EXPECT_EQ(peer_address("ipv6:%5B::ffff:192.0.2.1%5D:4711"), Ip::v4({192, 0, 2, 1}));
  EXPECT_EQ(peer_address("ipv6:%5B2001:db8::1%5D:4711"), *Ip::parse("2001:db8::1"));
  EXPECT_EQ(peer_address("ipv6:[fe80::1%eth0]:4711"), *Ip::parse("fe80::1"));
  EXPECT_FALSE(peer_address("unix:/run/socket"));
  EXPECT_FALSE(peer_address("ipv4:"));
}

}  // namespace
}  // namespace shoal::manager
