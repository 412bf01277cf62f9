#include "worker/service/balance/service_map.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace shoal::worker {
namespace {

std::string id_text(const std::string& tail) {
  return std::string(kIdLength - tail.size(), '0') + tail;
}
const NetworkId kFront(id_text("front"));
const NetworkId kBack(id_text("back"));

Ip ip(const std::string& text) { return *Ip::parse(text); }

std::vector<Ip> ips(std::initializer_list<const char*> texts) {
  std::vector<Ip> out;
  for (const char* text : texts) out.push_back(ip(text));
  return out;
}

ServiceView::Backend task(const std::string& node, std::initializer_list<const char*> addresses,
                          const NetworkId& network = kFront) {
  ServiceView::Backend out;
  out.task = TaskId(id_text(*addresses.begin()));
  out.node = NodeId(id_text(node));
  out.addresses[network] = ips(addresses);
  return out;
}

// "web" on `front`, with a VIP of each family.
ServiceView web(std::vector<ServiceView::Backend> backends) {
  ServiceView out;
  out.id = ServiceId(id_text("web"));
  out.name = "web";
  out.networks = {{kFront, {"www"}, ips({"10.0.1.2", "fd00::2"})}};
  out.backends = std::move(backends);
  return out;
}

// A map that is told things as a worker is, and the names and VIPs that add up.
class Services : public ::testing::Test {
 protected:
  void say(std::vector<ServiceView> services, std::vector<ServiceId> removed = {},
           bool complete = false) {
    Assignments news;
    news.complete = complete;
    news.services = std::move(services);
    news.removed_services = std::move(removed);
    catalogue_.apply(news);
    map_.follow(catalogue_, news);
    take();
  }
  void take() {
    changes_ = map_.take();
    for (const auto& [network, key] : changes_.removed_names) {
      EXPECT_TRUE(names_.remove(network, key));
    }
    for (const dns::NameEntry& entry : changes_.names) names_.upsert(entry);
    for (const VipChange& change : changes_.vips) {
      if (change.backends) {
        vips_[{change.network, change.vip}] = *change.backends;
      } else {
        EXPECT_EQ(vips_.erase({change.network, change.vip}), 1U);
      }
    }
  }
  std::vector<Ip> resolve(const std::string& name, const NetworkId& network = kFront) const {
    dns::Answer answer;
    const std::vector<NetworkId> networks = {network};
    names_.lookup(networks, *dns::Name::from_text(name), true, true, 7, answer);
    std::sort(answer.addresses.begin(), answer.addresses.end());
    return answer.addresses;
  }
  std::vector<Ip> led(const char* vip) const {
    const auto found = vips_.find({kFront, ip(vip)});
    return found == vips_.end() ? ips({"0.0.0.0"}) : found->second;
  }

  Catalogue catalogue_;
  ServiceMap map_;
  ServiceChanges changes_;
  dns::NameTable names_;
  std::map<std::pair<NetworkId, Ip>, std::vector<Ip>> vips_;
};

TEST_F(Services, NamesLeadToVipsAndVipsToTasksOfTheirFamily) {
  map_.join(kFront, "front");
  say({web({task("a", {"10.0.1.5", "fd00::5"}), task("b", {"10.0.1.6", "fd00::6"})})});
  for (const char* name : {"web", "WWW", "web.front"}) {
    EXPECT_EQ(resolve(name), ips({"10.0.1.2", "fd00::2"})) << name;
  }
  const std::vector<Ip> tasks = ips({"10.0.1.5", "10.0.1.6", "fd00::5", "fd00::6"});
  EXPECT_EQ(resolve("tasks.web"), tasks);
  EXPECT_EQ(resolve("tasks.www"), tasks);
  EXPECT_EQ(led("10.0.1.2"), ips({"10.0.1.5", "10.0.1.6"}));
  EXPECT_EQ(led("fd00::2"), ips({"fd00::5", "fd00::6"}));

  dns::Answer answer;
  const std::vector<NetworkId> on = {kFront};
  ASSERT_EQ(names_.reverse(on, ip("10.0.1.2"), answer), dns::Found::kAnswer);
  EXPECT_EQ(answer.names.front().text(), "web.front");
  EXPECT_EQ(names_.reverse(on, ip("10.0.1.5"), answer), dns::Found::kNoData)
      << "a task's address has the name of its endpoint, not the service's";
}

TEST_F(Services, AVipPrefersTheTasksOfThisHostWhileItHasAny) {
  map_ = ServiceMap(NodeId(id_text("a")));
  map_.join(kFront, "front");
  ServiceView service = web({task("a", {"10.0.1.5"}), task("b", {"10.0.1.6", "fd00::6"})});
  service.prefers_local = true;
  say({service});
  EXPECT_EQ(led("10.0.1.2"), ips({"10.0.1.5"}));
  EXPECT_EQ(led("fd00::2"), ips({"fd00::6"}));
  EXPECT_EQ(resolve("tasks.web").size(), 3U);
  service.prefers_local = false;
  say({service});
  EXPECT_EQ(led("10.0.1.2"), ips({"10.0.1.5", "10.0.1.6"}));
  service.prefers_local = true;
  service.backends.erase(service.backends.begin());
  say({service});
  EXPECT_EQ(led("10.0.1.2"), ips({"10.0.1.6"}));
}

TEST_F(Services, WithoutVipsTheNameHasTheTasks) {
  map_.join(kFront, "front");
  ServiceView service = web({task("a", {"10.0.1.5"}), task("b", {"10.0.1.6"})});
  service.networks.front().vips.clear();
  say({service});
  for (const char* name : {"web", "www", "tasks.web"}) {
    EXPECT_EQ(resolve(name), ips({"10.0.1.5", "10.0.1.6"})) << name;
  }
  EXPECT_TRUE(vips_.empty());
  EXPECT_FALSE(map_.has_vips(kFront));
  service.backends.clear();
  say({service});
  dns::Answer answer;
  const std::vector<NetworkId> on = {kFront};
  EXPECT_EQ(names_.lookup(on, *dns::Name::from_text("web"), true, true, 7, answer),
            dns::Found::kNoData)
      << "a service without tasks is known: nobody outside is asked for it";
}

TEST_F(Services, OnlyNetworksOfThisHostCount) {
  say({web({task("a", {"10.0.1.5"})})});
  EXPECT_TRUE(changes_.names.empty());
  EXPECT_TRUE(vips_.empty());
  map_.join(kFront, "front");
  take();
  EXPECT_EQ(led("10.0.1.2"), ips({"10.0.1.5"}));
  EXPECT_TRUE(map_.has_vips(kFront));
  map_.leave(kFront);
  take();
  EXPECT_EQ(names_.size(), 0U);
  EXPECT_TRUE(vips_.empty());
  EXPECT_FALSE(map_.has_vips(kFront));
}

TEST_F(Services, ATaskOfAMissedNodeIsLeftOutAndComesBack) {
  map_.join(kFront, "front");
  say({web({task("a", {"10.0.1.5"}), task("b", {"10.0.1.6"})})});
  map_.set_missing(NodeId(id_text("a")), true);
  take();
  EXPECT_EQ(led("10.0.1.2"), ips({"10.0.1.6"}));
  EXPECT_EQ(resolve("tasks.web"), ips({"10.0.1.6"}));
  ASSERT_FALSE(changes_.vips.empty());
  EXPECT_EQ(changes_.vips.front().missing, ips({"10.0.1.5"}));
  // With all of them missed, none is.
  map_.set_missing(NodeId(id_text("b")), true);
  take();
  EXPECT_EQ(resolve("tasks.web"), ips({"10.0.1.5", "10.0.1.6"}));
  map_.set_missing(NodeId(id_text("b")), false);
  map_.set_missing(NodeId(id_text("a")), false);
  take();
  EXPECT_EQ(led("10.0.1.2").size(), 2U);
}

PeerReach reach_of(const std::map<std::string, Reachability>& nodes) {
  PeerReach out{NodeId(id_text("self")), {{kFront, PathTransport::kVxlan}}};
  for (const auto& [node, state] : nodes) {
    out.paths[{NodeId(id_text(node)), PathTransport::kVxlan}] = state;
  }
  return out;
}

TEST_F(Services, AnUnreachableTaskLeavesTheVipButStaysInTheListOfTasks) {
  using enum Reachability;
  map_.join(kFront, "front");
  map_.set_reach(reach_of({{"a", kReachable}}));
  say({web({task("a", {"10.0.1.5"}), task("b", {"10.0.1.6"})})});
  EXPECT_EQ(led("10.0.1.2"), ips({"10.0.1.5"})) << "b was never reached";
  EXPECT_EQ(resolve("tasks.web"), ips({"10.0.1.5", "10.0.1.6"}));
  map_.set_reach(reach_of({{"a", kUnreachable}, {"b", kReachable}}));
  take();
  EXPECT_EQ(led("10.0.1.2"), ips({"10.0.1.6"}));
  EXPECT_EQ(changes_.vips.at(0).missing, ips({"10.0.1.5"}));
  EXPECT_EQ(resolve("tasks.web"), ips({"10.0.1.5", "10.0.1.6"}));
}

TEST_F(Services, TheFirstProofOfAPathDoesNotMoveTheClientsOfOtherTasks) {
  map_.join(kFront, "front");
  map_.set_reach(reach_of({}));
  say({web({task("a", {"10.0.1.5"}), task("b", {"10.0.1.6"})})});
  map_.set_reach(reach_of({{"a", Reachability::kReachable}}));
  take();
  EXPECT_EQ(led("10.0.1.2").size(), 2U);
}

TEST_F(Services, ARoundRobinNameLeavesOutOnlyTasksWhosePathsHaveFailed) {
  using enum Reachability;
  map_.join(kFront, "front");
  map_.set_reach(reach_of({{"a", kReachable}, {"c", kUnreachable}}));
  ServiceView service =
      web({task("a", {"10.0.1.5"}), task("b", {"10.0.1.6"}), task("c", {"10.0.1.7"})});
  service.networks.front().vips.clear();
  say({service});
  EXPECT_EQ(resolve("web"), ips({"10.0.1.5", "10.0.1.6"}));
  EXPECT_EQ(resolve("tasks.web").size(), 3U);
}

TEST_F(Services, ThatEachClientHasOneTaskIsAChangeOfTheVipsAlone) {
  map_.join(kFront, "front");
  ServiceView service = web({task("a", {"10.0.1.5"}), task("b", {"10.0.1.6"})});
  say({service});
  for (const bool wanted : {true, false}) {
    service.client_affinity = wanted;
    say({service});
    ASSERT_EQ(changes_.vips.size(), 2U);
    for (const VipChange& change : changes_.vips) EXPECT_EQ(change.client_affinity, wanted);
    EXPECT_TRUE(changes_.names.empty());
    EXPECT_EQ(led("10.0.1.2"), ips({"10.0.1.5", "10.0.1.6"}));
  }
}

TEST_F(Services, AChangeTouchesItsServiceAlone) {
  map_.join(kFront, "front");
  std::vector<ServiceView> many;
  for (int i = 0; i < 100; ++i) {
    ServiceView service = web({task("a", {"10.0.1.5"})});
    service.id = ServiceId(id_text("s" + std::to_string(i)));
    service.name = "s" + std::to_string(i);
    service.networks = {{kFront, {}, {Ip::v4(0x0a000200U + static_cast<uint32_t>(i))}}};
    many.push_back(service);
  }
  say(many, {}, true);
  EXPECT_EQ(vips_.size(), 100U);
  many[7].backends.push_back(task("b", {"10.0.1.6"}));
  say({many[7]});
  EXPECT_EQ(changes_.vips.size(), 1U);
  EXPECT_EQ(changes_.names.size(), 1U) << "tasks.s7 alone: the name has the same VIP";
  // All of it again, as after a reconnect: nothing is new.
  say(many, {}, true);
  EXPECT_TRUE(changes_.vips.empty());
  say({}, {many[7].id});
  EXPECT_EQ(vips_.size(), 99U);
  EXPECT_TRUE(resolve("s7").empty());
}

TEST_F(Services, AServiceMovesBetweenNetworks) {
  map_.join(kFront, "front");
  map_.join(kBack, "back");
  say({web({task("a", {"10.0.1.5"})})});
  ServiceView moved = web({task("a", {"10.0.9.5"}, kBack)});
  moved.networks = {{kBack, {}, ips({"10.0.9.2"})}};
  say({moved});
  EXPECT_TRUE(resolve("web").empty());
  EXPECT_EQ(resolve("web", kBack), ips({"10.0.9.2"}));
  EXPECT_EQ(vips_.size(), 1U);
}

TEST(KeepPlaces, WhoStaysStaysWhereItIs) {
  const std::vector<Ip> before = ips({"10.0.0.4", "10.0.0.2", "10.0.0.9", "10.0.0.3"});
  EXPECT_EQ(keep_places(before, ips({"10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.9"})), before);
  EXPECT_EQ(keep_places(before, ips({"10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.1"})),
            ips({"10.0.0.4", "10.0.0.2", "10.0.0.1", "10.0.0.3"}));
  EXPECT_EQ(keep_places(before, ips({"10.0.0.2", "10.0.0.3"})), ips({"10.0.0.3", "10.0.0.2"}));
  EXPECT_EQ(keep_places({}, ips({"10.0.0.2", "10.0.0.2"})).size(), 2U) << "two shares";
  EXPECT_TRUE(keep_places(before, {}).empty());
}

}  // namespace
}  // namespace shoal::worker
