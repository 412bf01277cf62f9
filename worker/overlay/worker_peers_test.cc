// What gossip says of others, as a Worker takes it.
#include <gtest/gtest.h>

#include <array>

#include "worker/overlay/worker.h"
#include "worker/overlay/worker_test_host.h"

namespace shoal::worker {
namespace {

TEST(Worker, PeersComeAndGoWithGossip) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  const NetworkId front = network("front").id;
  const std::string key = id_text("peer");
  EndpointRecord record{"db", {}, {Ip::v4(0x0a000120)}, Mac::from_random(5), kOtherVtep};
  host.gossip.observer->on_entry(front, key, kOther, encode_record(record));
  host.loop.run();
  ASSERT_EQ(host.kernel.state.remote.size(), 1U);
  EXPECT_EQ(host.kernel.state.remote[0].vtep, kOtherVtep);
  EXPECT_EQ(host.kernel.state.remote[0].node, kOther);
  EXPECT_EQ(host.resolvers.names().size(), 2U);
  host.gossip.observer->on_entry(front, key, kOther, Bytes{1, 2, 3});
  host.gossip.observer->on_entry_removed(front, key, kSelf);
  host.loop.run();
  EXPECT_EQ(host.kernel.state.remote.size(), 1U) << "neither noise nor a stranger removes it";
  host.gossip.observer->on_entry_removed(front, key, kOther);
  host.loop.run();
  EXPECT_TRUE(host.kernel.state.remote.empty());
  EXPECT_EQ(host.resolvers.names().size(), 1U);
}

TEST(Worker, AManagerThatGossipMissesIsDoubted) {
  Host host;
  const HostPort control{kOtherVtep, 2377};
  const HostPort address{kOtherVtep, 7946};
  ClusterInfo info;
  info.data_path_port = 4789;
  info.managers.emplace_back().id = kOther;
  info.managers.back().addresses.control = control;
  info.managers.emplace_back().id = kThird;
  host.worker->on_cluster(info);
  host.loop.run();
  gossip::Observer& observer = *host.gossip.observer;
  observer.on_member({kOther, address, gossip::MemberState::kAlive});
  observer.on_member({kThird, address, gossip::MemberState::kFailed});
  observer.on_member({kSelf, address, gossip::MemberState::kSuspect});
  EXPECT_TRUE(host.managers.doubted.empty());
  observer.on_member({kOther, address, gossip::MemberState::kSuspect});
  EXPECT_EQ(host.managers.doubted, std::vector<HostPort>{control});
  host.managers.doubted.clear();
  observer.on_member({kOther, {Ip::v4(0xcb007109), 7946}, gossip::MemberState::kAlive});
  EXPECT_EQ(host.managers.doubted, std::vector<HostPort>{control}) << "it has moved";
}

// Its daemon may be all that is gone: the way to its endpoints stays, their names do not.
TEST(Worker, EndpointsOfAFailedNodeAreHiddenAndStayReachable) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  const NetworkId front = network("front").id;
  const std::string key = id_text("peer");
  const HostPort address{kOtherVtep, 7946};
  EndpointRecord record{"db", {}, {Ip::v4(0x0a000120)}, Mac::from_random(5), kOtherVtep};
  gossip::Observer& observer = *host.gossip.observer;
  const auto fail = [&] {
    observer.on_entry(front, key, kOther, encode_record(record));
    observer.on_member({kOther, address, gossip::MemberState::kFailed});
    observer.on_entry_removed(front, key, kOther);
    host.loop.run();
    ASSERT_EQ(host.kernel.state.remote.size(), 1U);
    ASSERT_EQ(host.resolvers.names().size(), 1U);
    ASSERT_EQ(host.worker->snapshot().peers, 0U);
  };
  fail();
  observer.on_member({kOther, address, gossip::MemberState::kAlive});
  observer.on_entry(front, key, kOther, encode_record(record));
  host.loop.advance(Worker::kAdoptGrace * 2);
  EXPECT_EQ(host.kernel.state.remote.size(), 1U) << "it is back";
  EXPECT_EQ(host.resolvers.names().size(), 2U);

  fail();
  observer.on_member({kOther, address, gossip::MemberState::kAlive});
  host.loop.advance(Worker::kAdoptGrace * 2);
  EXPECT_TRUE(host.kernel.state.remote.empty()) << "the node is back and does not have it";

  fail();
  observer.on_member({kOther, address, gossip::MemberState::kLeft});
  host.loop.run();
  EXPECT_TRUE(host.kernel.state.remote.empty()) << "the node left";

  fail();
  observer.on_entry(front, id_text("heir"), kThird, encode_record(record));
  host.loop.run();
  EXPECT_EQ(host.kernel.state.remote.size(), 1U) << "the address is another's";
}

TEST(Worker, TellsWhomGossipHeardByNodeAndByManager) {
  Host host;
  const HostPort control{kOtherVtep, 2377};
  EXPECT_FALSE(host.worker->heard(control).has_value()) << "no manager of this cluster";
  ClusterInfo info;
  info.managers.emplace_back().id = kThird;
  info.managers.emplace_back().id = kOther;
  info.managers.back().addresses.control = control;
  host.worker->on_cluster(info);
  EXPECT_FALSE(host.worker->heard(control).has_value()) << "never heard";
  host.gossip.heard[kOther] = Instant{5};
  EXPECT_EQ(host.worker->heard(control), Instant{5});
  EXPECT_EQ(host.worker->heard(kOther), Instant{5});
  EXPECT_EQ(host.worker->heard(kSelf), host.loop.now()) << "it runs";
  host.worker->ping({kOther});
  EXPECT_EQ(host.gossip.pinged, std::vector<NodeId>{kOther});
}

TEST(Worker, AnEntryThatNamesThisHostsVtepIsALeftover) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  EndpointRecord record{"db", {}, {Ip::v4(0x0a000120)}, Mac::from_random(5), kVtep};
  host.gossip.observer->on_entry(network("front").id, id_text("old"), kOther,
                                 encode_record(record));
  host.loop.run();
  EXPECT_TRUE(host.kernel.state.remote.empty());
}

TEST(Worker, LinkLocalAddressesOfPeersAreReachedAndNameNobody) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  const NetworkId front = network("front").id;
  const Ip shared = Ip::v4({169, 254, 7, 7});
  const EndpointRecord record{
      "db", {}, {Ip::v4(0x0a000120), shared}, Mac::from_random(5), kOtherVtep};
  host.gossip.observer->on_entry(front, id_text("peer"), kOther, encode_record(record));
  host.loop.run();
  ASSERT_EQ(host.kernel.state.remote.size(), 1U);
  EXPECT_EQ(host.kernel.state.remote[0].ips, record.ips);
  dns::Answer answer;
  const auto found = host.resolvers.names().lookup(std::array{front}, *dns::Name::from_text("db"),
                                                   true, true, 0, answer);
  EXPECT_EQ(found, dns::Found::kAnswer);
  EXPECT_EQ(answer.addresses, std::vector<Ip>{record.ips[0]});
}

TEST(Worker, AMoveAnnouncesTheNewVtepAndFreesTheOldOneForOthers) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  const NetworkId front = network("front").id;
  const EndpointRecord successor{"db", {}, {Ip::v4(0x0a000120)}, Mac::from_random(5), kVtep};
  host.gossip.observer->on_entry(front, id_text("peer"), kOther, encode_record(successor));
  host.loop.run();
  EXPECT_TRUE(host.kernel.state.remote.empty());
  const Ip advertised = Ip::v4(0xcb007109);
  const Ip local = Ip::v4(0xac1f0502);
  EXPECT_TRUE(host.worker->set_data_path(advertised, local));
  host.loop.run();
  EXPECT_EQ(host.kernel.state.data_path_address, local);
  EXPECT_TRUE(host.kernel.state.behind_nat);
  EXPECT_EQ(host.kernel.state.remote.size(), 1U);
  EXPECT_EQ(decode_record(host.gossip.entries.at(front).begin()->second)->vtep, advertised);
}

}  // namespace
}  // namespace shoal::worker
