#include "worker/service/balance/service_map.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/ports/ports.h"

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
ServiceView web(ServiceView::Backends backends) {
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
    map_.follow(catalogue_.apply(news));
    take();
  }
  void take() {
    changes_ = map_.take();
    for (const dns::NameChange& change : changes_.names) {
      if (const auto* const removed = std::get_if<dns::RemovedName>(&change)) {
        EXPECT_TRUE(names_.remove(removed->network, removed->key));
      } else {
        names_.apply(change);
      }
    }
    for (const VipChange& change : changes_.vips) {
      EXPECT_TRUE(!change.removed || vips_.contains({change.network, change.vip}));
      change.apply_to(vips_[{change.network, change.vip}]);
      if (change.removed) vips_.erase({change.network, change.vip});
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
  ServiceMap map_{catalogue_, NodeId(id_text("a"))};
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
    out.set({NodeId(id_text(node)), PathTransport::kVxlan}, state);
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
  many[7].backends.insert(task("b", {"10.0.1.6"}));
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

TEST_F(Services, AnAddressOfTwoTasksStaysUntilBothHaveLeft) {
  map_.join(kFront, "front");
  ServiceView::Backend twin = task("b", {"10.0.1.5"});
  twin.task = TaskId(id_text("twin"));
  say({web({task("a", {"10.0.1.5"}), twin})});
  say({web({twin})});
  EXPECT_EQ(resolve("tasks.web"), ips({"10.0.1.5"}));
  EXPECT_EQ(led("10.0.1.2"), ips({"10.0.1.5"}));
  EXPECT_TRUE(changes_.vips.at(0).left.empty());
}

// The oracle selects from all backends after every step.
class RandomServices : public Services {
 protected:
  static constexpr uint32_t kServices = 3;
  static NodeId node(uint64_t number) { return NodeId(id_text(std::string(1, "abcd"[number]))); }

  ServiceView::Backend random_backend(uint32_t service) {
    const auto number = static_cast<uint32_t>(16 * service + rng_.below(6));
    return {TaskId(id_text("t" + std::to_string(number))),
            node(number % 4),
            {{kFront, {Ip::v4(0x0a000100 + number)}}},
            static_cast<uint32_t>(1 + rng_.below(3))};
  }

  Assignments random_update() {
    const auto number = static_cast<uint32_t>(rng_.below(kServices));
    const ServiceId id(id_text("s" + std::to_string(number)));
    Assignments update;
    const uint64_t choice = rng_.below(10);
    if (choice == 0) {
      update.removed_services = {id};
    } else if (choice < 3) {
      ServiceView view{id, "s" + std::to_string(number), {}, {{kFront, {}, {}}}};
      if (rng_.below(4) != 0) view.networks.front().vips = {Ip::v4(0x0a000200 + number)};
      view.client_affinity = rng_.below(4) == 0;
      view.prefers_local = rng_.below(4) == 0;
      for (uint64_t i = rng_.below(5); i > 0; --i) view.backends.insert(random_backend(number));
      update.services = {view};
    } else {
      for (uint64_t i = rng_.below(3); i < 3; ++i) {
        const ServiceView::Backend backend = random_backend(number);
        if (std::ranges::count(update.backend_edits, backend.task, &BackendEdit::task) != 0)
          continue;
        update.backend_edits.push_back({id, backend.task});
        if (rng_.below(3) != 0) update.backend_edits.back().backend = backend;
      }
    }
    return update;
  }

  void step() {
    const uint64_t choice = rng_.below(20);
    if (choice == 0 && joined_) {
      map_.leave(kFront);
      joined_ = false;
    } else if (choice < 4) {
      map_.join(kFront, choice == 1 ? "renamed" : "front");
      joined_ = true;
    } else if (choice < 7) {
      map_.set_missing(node(rng_.below(4)), rng_.below(2) == 0);
    } else if (choice < 10) {
      PeerReach reach = map_.reach();
      reach.overlays.clear();
      if (rng_.below(8) != 0) reach.overlays[kFront] = PathTransport::kVxlan;
      reach.set({node(rng_.below(4)), PathTransport::kVxlan},
                static_cast<Reachability>(rng_.below(4)));
      map_.set_reach(reach);
    } else {
      map_.follow(catalogue_.apply(random_update()));
    }
    take();
  }

  static std::vector<Ip> sorted(std::vector<Ip> list) {
    std::sort(list.begin(), list.end());
    return list;
  }

  void expect_as_selected_from_scratch() {
    auto in_use = std::exchange(in_use_, {});
    size_t vips = 0;
    for (const auto& [id, view] : catalogue_.services()) {
      if (!joined_) break;
      const std::vector<Ip>& vip = view->networks.front().vips;
      const BackendAddresses all = select_backends(*view, kFront, map_.missing());
      const BackendAddresses now =
          select_backends(*view, kFront, map_.missing(), map_.reach(), in_use[id], vip.empty());
      in_use_[id] = now.usable;
      EXPECT_EQ(resolve("tasks." + view->name), sorted(all.usable));
      EXPECT_EQ(resolve(view->name), vip.empty() ? sorted(now.usable) : vip);
      if (vip.empty()) continue;
      ++vips;
      std::vector<Ip> local;
      for (const ServiceView::Backend& each : view->backends) {
        if (view->prefers_local && each.node == node(0))
          local.push_back(each.addresses.at(kFront)[0]);
      }
      EXPECT_EQ(sorted(vips_.at({kFront, vip[0]})), sorted(local.empty() ? now.weighted : local));
    }
    EXPECT_EQ(vips_.size(), vips);
    EXPECT_EQ(names_.size(), joined_ ? 2 * catalogue_.services().size() : 0);
  }

  void expect_whole_indexes() {
    std::map<NodeId, Catalogue::BackendKeys> by_node;
    std::set<ServiceId> all;
    size_t backends = 0;
    for (const auto& [id, view] : catalogue_.services()) {
      all.insert(id);
      backends += view->backends.size();
      for (const ServiceView::Backend& each : view->backends)
        by_node[each.node].emplace(id, each.task);
    }
    for (uint64_t i = 0; i < 4; ++i) EXPECT_EQ(catalogue_.backends_on(node(i)), by_node[node(i)]);
    EXPECT_EQ(catalogue_.services_on(kFront), all);
    EXPECT_EQ(catalogue_.backend_count(), backends);
  }

  SeededRng rng_{67};
  bool joined_ = false;
  std::map<ServiceId, std::vector<Ip>> in_use_;
};

TEST_F(RandomServices, EditsAddUpToTheCompleteSelection) {
  for (int i = 0; i < 10'000 && !HasFailure(); ++i) {
    SCOPED_TRACE(i);
    step();
    expect_as_selected_from_scratch();
    expect_whole_indexes();
  }
}

}  // namespace
}  // namespace shoal::worker
