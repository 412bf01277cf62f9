// What gossip says of others, as a Worker takes it.
#include <gtest/gtest.h>

#include <array>

#include "worker/assembly/worker.h"
#include "worker/assembly/worker_test_host.h"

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

void add_peer(Host& host, uint32_t number) {
  const std::string name = "peer" + std::to_string(number);
  const EndpointRecord record{name,
                              {},
                              {Ip::v4(0x0a010000 + number)},
                              Mac::from_random((100'000 + number) << 8),
                              kOtherVtep};
  host.gossip.observer->on_entry(network("front").id, id_text(name), kOther, encode_record(record));
}

TEST(Worker, AChangeCopiesOnlyAFewEndpoints) {
  constexpr uint32_t kLocal = 200;
  constexpr uint32_t kRemote = 5000;
  constexpr size_t kFew = 64;  // the largest chunk of a SharedList
  Host host;
  for (uint32_t i = 0; i < kLocal; ++i) {
    const std::string name = "local" + std::to_string(i);
    host.kernel.spaces["/ns/" + name] = 1000 + i;
    ASSERT_TRUE(host.attach("front", "/ns/" + name, name).ok());
    host.disk.history.clear();
  }
  for (uint32_t i = 0; i < kRemote; ++i) add_peer(host, i);
  host.loop.run();
  WorkerState before = host.kernel.state;
  const WorkerState& after = host.kernel.state;

  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  ASSERT_TRUE(host.detach("web").ok());
  EXPECT_EQ(after.local, before.local);
  EXPECT_LE(after.local.unshared(before.local).size(), kFew);
  EXPECT_TRUE(after.remote.unshared(before.remote).empty());

  before = after;
  add_peer(host, kRemote);
  host.loop.run();
  EXPECT_EQ(after.remote.size(), kRemote + 1);
  EXPECT_LE(after.remote.unshared(before.remote).size(), kFew);
  EXPECT_TRUE(after.local.unshared(before.local).empty());
}

TEST(Worker, AnAttachCostsOnePassAndNoWriteOfTheCache) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "first").ok());
  host.loop.advance(2 * AssignmentCache::kDelay);
  const int passes = host.kernel.passes;
  const int writes = host.disk.cluster_writes;
  const Result<Attached> attached = host.attach("front", "/ns/b", "second");
  ASSERT_TRUE(attached.ok());
  host.worker->assignments().publish({.endpoints = {attached->endpoint}}, host.loop.now());
  host.loop.advance(2 * AssignmentCache::kDelay);
  EXPECT_EQ(host.kernel.passes, passes + 1);
  EXPECT_EQ(host.disk.cluster_writes, writes);
}

TEST(Worker, NamespacesThatEndTogetherShareAPass) {
  constexpr uint32_t kLocal = 50;
  Host host;
  std::vector<EndpointId> ids;
  for (uint32_t i = 0; i < kLocal; ++i) {
    const std::string name = "local" + std::to_string(i);
    host.kernel.spaces["/ns/" + name] = 1000 + i;
    const Result<Attached> attached = host.attach("front", "/ns/" + name, name);
    ASSERT_TRUE(attached.ok());
    ids.push_back(attached->endpoint.id);
  }
  const int passes = host.kernel.passes;
  for (const EndpointId& id : ids) host.worker->on_endpoint_gone(id, "the process exited");
  host.loop.run();
  EXPECT_LE(host.kernel.passes, passes + 2) << "the second pass removes the overlay's peers";
  host.expect_clean();
}

TEST(Worker, AnAttachRepeatsAFailedWriteOfTheCache) {
  Host host;
  host.disk.cluster_error = resource_exhausted("the disk is full");
  ASSERT_TRUE(host.attach("front", "/ns/a", "first").ok());
  host.loop.advance(2 * AssignmentCache::kDelay);
  ASSERT_TRUE(host.disk.assignments.networks.empty());
  host.disk.cluster_error.reset();
  ASSERT_TRUE(host.attach("front", "/ns/b", "second").ok());
  host.loop.advance(2 * AssignmentCache::kDelay);
  EXPECT_FALSE(host.disk.assignments.networks.empty());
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
  host.loop.advance(PeerTracker::kAdoptGrace * 2);
  EXPECT_EQ(host.kernel.state.remote.size(), 1U) << "it is back";
  EXPECT_EQ(host.resolvers.names().size(), 2U);

  fail();
  observer.on_member({kOther, address, gossip::MemberState::kAlive});
  host.loop.advance(PeerTracker::kAdoptGrace * 2);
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
  EXPECT_FALSE(host.worker->membership().heard(control).has_value())
      << "no manager of this cluster";
  ClusterInfo info;
  info.managers.emplace_back().id = kThird;
  info.managers.emplace_back().id = kOther;
  info.managers.back().addresses.control = control;
  host.worker->on_cluster(info);
  EXPECT_FALSE(host.worker->membership().heard(control).has_value()) << "never heard";
  host.gossip.heard[kOther] = Instant{5};
  EXPECT_EQ(host.worker->membership().heard(control), Instant{5});
  EXPECT_EQ(host.worker->membership().heard(kOther), Instant{5});
  EXPECT_EQ(host.worker->membership().heard(kSelf), host.loop.now()) << "it runs";
  host.worker->membership().ping({kOther});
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
  EXPECT_TRUE(host.worker->sites().set_data_path(advertised, local));
  host.loop.run();
  EXPECT_EQ(host.kernel.state.data_path_address, local);
  EXPECT_TRUE(host.kernel.state.behind_nat);
  EXPECT_EQ(host.kernel.state.remote.size(), 1U);
  EXPECT_EQ(decode_record(host.gossip.entries.at(front).begin()->second)->vtep, advertised);
}

}  // namespace
}  // namespace shoal::worker
