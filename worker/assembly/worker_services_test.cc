// Names and VIPs of services, as the managers tell of them and gossip doubts them.
#include <gtest/gtest.h>

#include "tests/fakes/counted_work.h"
#include "worker/assembly/worker_test_host.h"

namespace shoal::worker {
namespace {

const NetworkId kFront(id_text("front"));
const Ip kVip = Ip::v4(0x0a000102);
const Ip kHere = Ip::v4(0x0a000105);
const Ip kThere = Ip::v4(0x0a000106);

ServiceView web() {
  ServiceView out;
  out.id = manager::ServiceId(id_text("web"));
  out.name = "web";
  out.networks = {{kFront, {}, {kVip}}};
  out.backends = {{manager::TaskId(id_text("t1")), kSelf, {{kFront, {kHere}}}},
                  {manager::TaskId(id_text("t2")), kOther, {{kFront, {kThere}}}}};
  return out;
}

class ServicesOfAWorker : public ::testing::Test {
 protected:
  void say(std::vector<ServiceView> services, uint64_t round) {
    Assignments news;
    news.services = std::move(services);
    news.services_round = round;
    host_.worker->assignments().publish(news, host_.loop.now());
    host_.loop.run();
  }
  void member(const NodeId& node, gossip::MemberState state) {
    gossip::MemberInfo info;
    info.id = node;
    info.state = state;
    host_.gossip.observer->on_member(info);
    host_.loop.run();
  }
  std::vector<Ip> resolve(const std::string& name) {
    dns::Answer answer;
    const std::vector<NetworkId> networks = {kFront};
    host_.resolvers.names().lookup(networks, *dns::Name::from_text(name), true, true, 0, answer);
    return answer.addresses;
  }
  std::vector<Ip> led() {
    const auto found = host_.balance.vips.find({kFront, kVip});
    return found == host_.balance.vips.end() ? std::vector<Ip>() : found->second;
  }

  Host host_;
};

TEST_F(ServicesOfAWorker, AreInPlaceWhenEveryNamespaceFollows) {
  ASSERT_TRUE(host_.attach("front", "/ns/a", "client").ok());
  EXPECT_EQ(host_.balance.led.at("/ns/a"), std::vector{kFront});
  host_.balance.hold = true;
  say({web()}, 7);
  EXPECT_EQ(resolve("web"), std::vector{kVip});
  EXPECT_EQ(led(), (std::vector{kHere, kThere}));
  EXPECT_TRUE(host_.managers.rounds.empty());
  host_.balance.release();
  host_.loop.run();
  EXPECT_EQ(host_.managers.rounds, std::vector<uint64_t>{7});
  say({}, 0);
  EXPECT_EQ(host_.managers.rounds.size(), 1U) << "nothing was said of services";
  ASSERT_TRUE(host_.detach("client").ok());
  host_.expect_clean();
}

TEST_F(ServicesOfAWorker, AnAttachWaitsForWhatLeadsToThem) {
  say({web()}, 1);
  host_.balance.hold = true;
  bool answered = false;
  AttachRequest request;
  request.network = "front";
  request.space.path = "/ns/a";
  request.spec.name = "client";
  host_.worker->sandboxes().attach(Scope::kOverlay, request,
                                   [&](const Result<Attached>& got) { answered = got.ok(); });
  host_.loop.run();
  EXPECT_FALSE(answered);
  host_.balance.release();
  host_.loop.run();
  EXPECT_TRUE(answered);
}

TEST_F(ServicesOfAWorker, ATaskHasAPlaceForEachShareAndOneAddressInNames) {
  ASSERT_TRUE(host_.attach("front", "/ns/a", "client").ok());
  ServiceView service = web();
  say({service}, 1);
  const auto weigh = [&service](uint32_t weight) {
    auto first = service.backends.extract(service.backends.begin());
    first.value().weight = weight;
    service.backends.insert(std::move(first));
  };
  weigh(3);
  say({service}, 2);
  EXPECT_EQ(led(), (std::vector{kHere, kThere, kHere, kHere}));
  EXPECT_EQ(resolve("tasks.web").size(), 2U);
  weigh(2);
  say({service}, 3);
  EXPECT_EQ(led(), (std::vector{kHere, kThere, kHere}));
}

TEST_F(ServicesOfAWorker, ANodeThatIsNeverHeardAfterAStartLosesItsBackends) {
  ASSERT_TRUE(host_.attach("front", "/ns/a", "client").ok());
  const NodeId kept(id_text("kept"));
  const Ip on_third = Ip::v4(0x0a000107), on_kept = Ip::v4(0x0a000108);
  ServiceView service = web();
  service.backends.insert({manager::TaskId(id_text("t3")), kThird, {{kFront, {on_third}}}});
  service.backends.insert({manager::TaskId(id_text("t4")), kept, {{kFront, {on_kept}}}});
  say({service}, 1);
  host_.gossip.members = {{kThird, {}, gossip::MemberState::kAlive}};
  host_.worker->peers().on_beacons(kept, WallTime{1});
  host_.loop.advance(PeerTracker::kAdoptGrace / 2);
  EXPECT_EQ(led().size(), 4U);
  host_.loop.advance(PeerTracker::kAdoptGrace);
  EXPECT_EQ(led(), (std::vector{kHere, on_kept, on_third}));
  member(kOther, gossip::MemberState::kAlive);
  EXPECT_EQ(led().size(), 4U);
}

TEST_F(ServicesOfAWorker, AKeptNodeKeepsItsNamesAndBackends) {
  ASSERT_TRUE(host_.attach("front", "/ns/a", "client").ok());
  ServiceView service = web();
  say({service}, 1);
  const std::string task = "web.2." + service.backends.rbegin()->task.str();
  const Ip db = Ip::v4(0x0a000177);
  const auto announce = [&](const std::string& key, const std::string& name, const Ip& ip) {
    const EndpointRecord record{name, {}, {ip}, Mac::from_random(ip.bytes()[3]), kOtherVtep};
    host_.gossip.observer->on_entry(kFront, id_text(key), kOther, encode_record(record));
  };
  announce("db", "db", db);
  announce("task", task, kThere);
  host_.worker->peers().on_beacons(kOther, WallTime{1});
  member(kOther, gossip::MemberState::kFailed);
  for (const char* key : {"db", "task"}) {
    host_.gossip.observer->on_entry_removed(kFront, id_text(key), kOther);
  }
  EXPECT_EQ(led().size(), 2U);
  EXPECT_EQ(resolve("db"), std::vector{db});
  EXPECT_EQ(resolve(task), std::vector{kThere});

  host_.worker->peers().on_beacons(kOther, std::nullopt);
  host_.loop.run();
  EXPECT_EQ(led(), std::vector{kHere});
  EXPECT_TRUE(resolve("db").empty());
  host_.worker->peers().on_beacons(kOther, WallTime{1});
  host_.loop.run();
  EXPECT_EQ(led().size(), 2U);
  EXPECT_EQ(resolve(task), std::vector{kThere});

  service.backends.erase(std::prev(service.backends.end()));
  say({service}, 2);
  EXPECT_EQ(led(), std::vector{kHere});
  EXPECT_TRUE(resolve(task).empty()) << "the task was replaced";

  member(kOther, gossip::MemberState::kAlive);
  host_.worker->peers().on_beacons(kOther, std::nullopt);
  EXPECT_EQ(resolve("db"), std::vector{db}) << "the node has time to announce it again";
  host_.loop.advance(2 * PeerTracker::kAdoptGrace);
  EXPECT_TRUE(resolve("db").empty());
}

TEST_F(ServicesOfAWorker, GossipLeavesOutWhoIsMissed) {
  ASSERT_TRUE(host_.attach("front", "/ns/a", "client").ok());
  say({web()}, 1);
  host_.managers.up = false;
  member(kOther, gossip::MemberState::kFailed);
  EXPECT_EQ(led(), std::vector{kHere});
  EXPECT_EQ(resolve("tasks.web"), std::vector{kHere});
  member(kOther, gossip::MemberState::kAlive);
  EXPECT_EQ(led().size(), 2U);
}

TEST_F(ServicesOfAWorker, AreInPlaceOnlyWhenTheNextProcessWouldFollowToo) {
  ASSERT_TRUE(host_.attach("front", "/ns/a", "client").ok());
  say({web()}, 1);
  host_.disk.hold_cluster = true;
  ServiceView smaller = web();
  smaller.name = "www";
  say({smaller}, 2);
  smaller.backends.erase(std::prev(smaller.backends.end()));
  say({smaller}, 3);
  EXPECT_EQ(led(), std::vector{kHere}) << "the kernel does not wait for the disk";
  EXPECT_EQ(host_.managers.rounds, std::vector<uint64_t>{1});
  ASSERT_EQ(host_.disk.held.size(), 1U) << "one write at a time";
  host_.disk.hold_cluster = false;
  host_.disk.held.front()();
  host_.loop.run();
  EXPECT_EQ(host_.managers.rounds, (std::vector<uint64_t>{1, 2, 3}));
  EXPECT_EQ(host_.disk.assignments.services, std::vector{smaller});
}

// The leader sends such a generation with a new gossip key, and waits for it to use the key.
TEST_F(ServicesOfAWorker, AcknowledgeAGenerationThatChangesNothing) {
  AssignmentFeed& feed = host_.worker->assignments();
  feed.subscribe(AssignmentStage::kRoutingMesh, "mesh", RoundKind::kServices, [](auto&&...) {});
  say({web()}, 1);
  say({}, 2);
  EXPECT_TRUE(host_.managers.rounds.empty());
  EXPECT_EQ(feed.outstanding(RoundKind::kServices), std::set<std::string>{"mesh"});
  feed.acknowledge_through(RoundKind::kServices, "mesh", feed.catalogue().services_round());
  EXPECT_EQ(host_.managers.rounds, (std::vector<uint64_t>{1, 2}));
}

TEST_F(ServicesOfAWorker, ARestartGoesOnFromTheCache) {
  ASSERT_TRUE(host_.attach("front", "/ns/a", "client").ok());
  say({web()}, 1);
  host_.loop.advance(AssignmentCache::kDelay);
  const OverlayRecords saved = host_.disk.saved;
  host_.balance.vips.clear();
  host_.balance.led.clear();
  host_.boot(saved, false);
  EXPECT_EQ(led().size(), 2U);
  EXPECT_EQ(host_.balance.led.at("/ns/a"), std::vector{kFront});
  // Without it, the namespaces are left as they are until the managers tell.
  host_.balance.led.clear();
  host_.disk.cluster.reset();
  host_.disk.assignments = {};
  host_.boot(saved, false);
  EXPECT_TRUE(host_.balance.led.empty());
  host_.connect();
  EXPECT_TRUE(host_.balance.led.contains("/ns/a"));
}

TEST_F(ServicesOfAWorker, ConnectionsAreResetWhenATaskHasLeftAndCannotAnswer) {
  ASSERT_TRUE(host_.attach("front", "/ns/a", "client").ok());
  ServiceView service = web();
  say({service}, 1);
  member(kOther, gossip::MemberState::kFailed);
  host_.loop.advance(2 * Services::kLostInterval);
  EXPECT_TRUE(host_.balance.reset.empty()) << "the task is not replaced yet";
  service.backends.clear();
  say({service}, 2);
  host_.loop.advance(Services::kLostInterval);
  EXPECT_TRUE(host_.balance.reset.contains(kThere));
  host_.loop.advance(2 * PeerTracker::kAdoptGrace);
  EXPECT_EQ(host_.balance.reset, (std::set{kHere, kThere})) << "no endpoint has that address";
}

TEST_F(ServicesOfAWorker, BackendsGoToTheLogUntilItOutgrowsTheCache) {
  ASSERT_TRUE(host_.attach("front", "/ns/a", "client").ok());
  const ServiceView service = web();
  say({service}, 1);
  const int whole = host_.disk.cluster_writes;
  const ServiceView::Backend& there = *service.backends.rbegin();
  for (uint64_t round = 2; round < 2 * AssignmentCache::kSpareLogEntries; ++round) {
    Assignments news{.services_round = round, .backend_edits = {{service.id, there.task}}};
    if (round % 2 == 1) news.backend_edits.front().backend = there;
    host_.worker->assignments().publish(news, host_.loop.now());
    host_.loop.run();
    ASSERT_EQ(host_.managers.rounds.back(), round);
    ASSERT_EQ(host_.disk.assignments.services.at(0).backends.size(), led().size());
    ASSERT_EQ(led().size(), 1 + round % 2);
  }
  EXPECT_EQ(host_.disk.cluster_writes, whole + 1);
  host_.worker.reset();
  EXPECT_EQ(host_.disk.cluster_writes, whole + 1) << "a stop keeps the log";
}

TEST_F(ServicesOfAWorker, AFailedWriteOfTheLogIsFollowedByAWholeOne) {
  ServiceView service = web();
  say({service}, 1);
  host_.disk.cluster_error = internal_error("the disk is full");
  service.backends.erase(service.backends.begin());
  say({service}, 2);
  EXPECT_EQ(host_.disk.log_writes, 1);
  host_.disk.cluster_error.reset();
  say({}, 3);
  EXPECT_EQ(host_.disk.assignments.services, std::vector{service});
}

// Returns the instructions with which a worker follows the replacement of some tasks. The cluster
// has `size` nodes and as many services, and the tasks' service has a backend on each node.
uint64_t cost_of_replacing_tasks(uint32_t size) {
  constexpr uint32_t kReplaced = 10;
  const auto backend = [](uint32_t task, uint32_t node) {
    return ServiceView::Backend{TaskId(id_text("task" + std::to_string(task))),
                                NodeId(id_text("node" + std::to_string(node))),
                                {{kFront, {Ip::v4(0x0a010000 + task)}}}};
  };
  Host host;
  host.disk.applies_log = false;
  EXPECT_TRUE(host.attach("front", "/ns/a", "client").ok());
  Assignments all = host.complete();
  all.services_round = 1;
  ServiceView large = web();
  large.backends.clear();
  for (uint32_t i = 0; i < size; ++i) {
    all.nodes.emplace_back().id = backend(i, i).node;
    host.gossip.members.push_back({all.nodes.back().id, {}, gossip::MemberState::kAlive});
    large.backends.insert(backend(i, i));
    const std::string name = "other" + std::to_string(i);
    all.services.push_back({ServiceId(id_text(name)),
                            name,
                            {},
                            {{kFront, {}, {Ip::v4(0x0a020000 + i)}}},
                            {backend(size + i, i)}});
  }
  all.services.push_back(large);
  host.worker->assignments().publish(all, host.loop.now());
  host.loop.advance(std::chrono::minutes(1));
  const uint64_t cost = count_instructions([&] {
    for (uint32_t i = 0; i < kReplaced; ++i) {
      const ServiceView::Backend successor = backend(2 * size + i, i);
      for (const BackendEdit& edit : {BackendEdit{large.id, backend(i, i).task},
                                      BackendEdit{large.id, successor.task, successor}}) {
        const uint64_t round = host.managers.rounds.back() + 1;
        host.worker->assignments().publish({.services_round = round, .backend_edits = {edit}},
                                           host.loop.now());
        host.loop.advance(Services::kLostInterval);
      }
    }
  });
  EXPECT_EQ(host.managers.rounds.back(), 1 + 2 * kReplaced);
  EXPECT_EQ(host.disk.log_writes, 2 * kReplaced);
  EXPECT_EQ(host.balance.vips.at({kFront, kVip}).size(), size);
  EXPECT_EQ(host.balance.reset.size(), kReplaced);
  return cost;
}

TEST(ServicesOfALargeCluster, ABackendCostsTheSameWithTenTimesTheNodesServicesAndTasks) {
  SHOAL_RUN_COUNTED();
  EXPECT_LE(cost_of_replacing_tasks(1000), 2 * cost_of_replacing_tasks(100));
}

}  // namespace
}  // namespace shoal::worker
