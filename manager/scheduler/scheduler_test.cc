#include "manager/scheduler/scheduler.h"

#include <gtest/gtest.h>

#include <numeric>

#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

constexpr int64_t kMiB = 1 << 20;
constexpr WallTime kNow{1'000'000'000'000'000};

class SchedulerTest : public testing::Test {
 protected:
  static NodeId id(const std::string& name) {
    return NodeId(name + std::string(kIdLength - name.size(), '0'));
  }

  void add_node(const std::string& name, const std::string& zone = "", Resources capacity = {}) {
    Node node;
    node.id = id(name);
    node.status.state = NodeState::kReady;
    if (!zone.empty()) node.spec.labels["zone"] = zone;
    nodes_[name] = node;
    scheduler_.set_node(node, capacity);
  }
  static Service service(const std::string& name) {
    Service out;
    out.id = ServiceId(name + std::string(kIdLength - name.size(), '0'));
    out.spec.name = name;
    return out;
  }
  // "a2 b1": tasks on each node.
  std::string place(const Service& service, size_t count) {
    const auto placed = scheduler_.place(service, service.spec.task, count, kNow);
    refusal_ = placed.refusal;
    std::map<std::string, size_t> on;
    for (const NodeId& node : placed.nodes) ++on[node.str().substr(0, 1)];
    std::string text;
    for (const auto& [node, tasks] : on) {
      text += (text.empty() ? "" : " ") + node + std::to_string(tasks);
    }
    return text;
  }

  void tell_features(const std::string& name, std::vector<std::string> features) {
    nodes_[name].description.features = std::move(features);
    scheduler_.set_node(nodes_[name], {});
  }

  Scheduler scheduler_;
  std::map<std::string, Node> nodes_;
  std::string refusal_;
};

TEST_F(SchedulerTest, AnImpairedNodeGetsOnlyWhatNoSoundNodeCanTake) {
  add_node("a", "east");
  add_node("b", "west");
  const auto impair = [this](const std::string& name) {
    nodes_[name].status.conditions = only_condition(NodeCondition::kNoRuntime);
    scheduler_.set_node(nodes_[name], {});
  };
  impair("a");
  Service zoned = service("zoned");
  zoned.spec.task.placement.spread = {"node.labels.zone"};
  EXPECT_EQ(place(zoned, 4), "b4");
  Service limited = service("limited");
  limited.spec.task.placement.most_per_node = 2;
  EXPECT_EQ(place(limited, 3), "a1 b2");
  EXPECT_EQ(place(limited, 2), "a1");
  EXPECT_EQ(refusal_.find("no suitable node (replica limit of 2 reached on 2 nodes)"), 0U);
  EXPECT_EQ(scheduler_.refuses(id("a"), zoned, zoned.spec.task), "") << "as for a global service";

  const Service failing = service("failing");
  for (size_t i = 0; i < Scheduler::kMostFailures; ++i) {
    scheduler_.note_failure(id("b"), failing.id, kNow);
  }
  EXPECT_EQ(place(failing, 1), "a1");
  impair("b");
  EXPECT_EQ(place(service("web"), 4), "a2 b2");
}

TEST_F(SchedulerTest, SpreadsEachServiceThenAllTasks) {
  for (const char* name : {"a", "b", "c"}) add_node(name);
  EXPECT_EQ(place(service("web"), 4), "a2 b1 c1");
  EXPECT_EQ(place(service("api"), 2), "b1 c1") << "a has most already";
  EXPECT_EQ(place(service("web"), 2), "b1 c1");
  EXPECT_EQ(refusal_, "");
}

TEST_F(SchedulerTest, PortsOfSctpAreForNodesThatHaveIt) {
  for (const char* name : {"a", "b", "c"}) add_node(name);
  tell_features("a", {"netns"});
  tell_features("b", {"netns", kSctpFeature});
  Service web = service("web");
  EXPECT_EQ(place(web, 3), "a1 b1 c1");
  web.spec.ports = {{9000, 9000, Protocol::kSctp}};
  EXPECT_EQ(place(web, 2), "b1 c1") << "of c it is not known";
  web.spec.task.placement.constraints = {"node.id==" + id("a").str()};
  EXPECT_EQ(place(web, 1), "");
  EXPECT_NE(refusal_.find("SCTP is unavailable on 1 node"), std::string::npos);
  EXPECT_NE(refusal_.find("load the sctp module"), std::string::npos);
}

TEST_F(SchedulerTest, ATaskRunsOnlyOnNodesWithItsRuntime) {
  for (const char* name : {"a", "b"}) add_node(name);
  const auto report = [this](const std::string& name, std::vector<std::string> runtimes) {
    nodes_[name].description.runtimes = std::move(runtimes);
    scheduler_.set_node(nodes_[name], {});
  };
  report("b", {"runc"});
  Service web = service("web");
  web.spec.task.runtime = "crun";
  EXPECT_EQ(place(web, 1), "");
  EXPECT_EQ(refusal_,
            "no suitable node (runtime crun not available on 2 nodes): install the runtime, add it "
            "to runtimes and restart shoald");
  report("b", {"crun", "runc"});
  EXPECT_EQ(place(web, 2), "b2");
  web.spec.task.runtime = "runc";
  EXPECT_EQ(place(web, 2), "a2") << "every node has runc";
}

TEST_F(SchedulerTest, SpreadsOverTheValuesOfALabelFirst) {
  add_node("a", "east");
  add_node("b", "east");
  add_node("c", "east");
  add_node("d", "west");
  Service web = service("web");
  web.spec.task.placement.spread = {"node.labels.zone"};
  EXPECT_EQ(place(web, 6), "a1 b1 c1 d3");
}

TEST_F(SchedulerTest, SpreadingCountsTasksOnNodesThatCanTakeNoMore) {
  add_node("a", "east");
  add_node("b", "east");
  add_node("c", "west");
  add_node("d", "west");
  Service web = service("web");
  web.spec.task.placement = {{}, {"node.labels.zone"}, 1};
  EXPECT_EQ(place(web, 1), "a1");
  EXPECT_EQ(place(web, 1), "c1") << "the full node a counts for the east";
  EXPECT_EQ(place(web, 3), "b1 d1");
}

TEST_F(SchedulerTest, SpreadingCountsPausedNodesButNotStoppingTasks) {
  add_node("a", "east");
  add_node("b", "east");
  add_node("c", "west");
  Service web = service("web");
  web.spec.task.placement.spread = {"node.labels.zone"};
  for (int i = 0; i < 2; ++i) scheduler_.add_task(id("a"), web, web.spec.task);
  nodes_["a"].spec.availability = Availability::kPause;
  scheduler_.set_node(nodes_["a"], {});
  EXPECT_EQ(place(web, 2), "c2");
  for (int i = 0; i < 2; ++i) scheduler_.count_stopping(id("a"), web.id, true);
  EXPECT_EQ(place(web, 2), "b2");
}

TEST_F(SchedulerTest, TasksGoOnlyToNodesOfTheImagesPlatforms) {
  const std::map<std::string, std::string> machines = {
      {"a", "x86_64"}, {"b", "aarch64"}, {"c", "armv7l"}, {"d", "armv6l"}};
  for (const auto& [name, machine] : machines) {
    add_node(name);
    nodes_[name].description.os = "linux";
    nodes_[name].description.architecture = machine;
    scheduler_.set_node(nodes_[name], {});
  }
  char letter = 'a';
  const auto nodes_for = [&](std::vector<std::string> platforms) {
    Service web = service(std::string(1, letter++));
    web.spec.task.placement.platforms = std::move(platforms);
    web.spec.task.placement.most_per_node = 1;
    return place(web, 4);
  };
  EXPECT_EQ(nodes_for({}), "a1 b1 c1 d1");
  EXPECT_EQ(nodes_for({"linux"}), "a1 b1 c1 d1");
  EXPECT_EQ(nodes_for({"linux/amd64", "unknown/unknown"}), "a1");
  EXPECT_EQ(nodes_for({"linux/x86_64", "linux/arm64/v8"}), "a1 b1");
  EXPECT_EQ(nodes_for({"linux/arm/v7"}), "c1");
  EXPECT_EQ(nodes_for({"linux/arm/v6"}), "c1 d1");
  EXPECT_EQ(nodes_for({"windows/amd64", "linux/s390x"}), "");
  EXPECT_TRUE(refusal_.starts_with("no suitable node (unsupported platform on 4 nodes)"))
      << refusal_;
}

TEST_F(SchedulerTest, SaysOfEachNodeWhyNot) {
  add_node("a", "east", {2'000'000'000, 512 * kMiB});
  add_node("b", "west");
  add_node("c", "east");
  add_node("d", "east");
  nodes_["c"].spec.availability = Availability::kDrain;
  nodes_["d"].status.state = NodeState::kDown;
  for (const char* name : {"c", "d"}) scheduler_.set_node(nodes_[name], {});
  Service web = service("web");
  web.spec.task.placement.constraints = {"node.labels.zone==east"};
  web.spec.task.reserved = {500'000'000, 200 * kMiB};
  EXPECT_EQ(place(web, 3), "a2");
  EXPECT_EQ(refusal_,
            "no suitable node (availability is drain on 1 node; constraint node.labels.zone==east "
            "not satisfied on 1 node; less than 200 MiB of memory left to reserve on 1 node; "
            "status is not ready on 1 node): change the constraint or the node; reserve less or "
            "add a node");
  web.spec.task.reserved = {1'500'000'000, 0};
  EXPECT_EQ(place(web, 1), "");
  EXPECT_NE(refusal_.find("less than 1.5 CPUs left to reserve on 1 node"), std::string::npos);
  scheduler_.remove_node(id("a"));
  EXPECT_EQ(place(web, 1), "");
}

TEST_F(SchedulerTest, WhatIsGivenBackCanBeTakenAgain) {
  add_node("a", "", {0, 100 * kMiB});
  Service web = service("web");
  web.spec.task.reserved.memory = 60 * kMiB;
  EXPECT_EQ(place(web, 2), "a1");
  scheduler_.remove_task(id("a"), web, web.spec.task);
  EXPECT_EQ(place(web, 2), "a1");
}

TEST_F(SchedulerTest, PortsOfTheHostAndPlacesAreBounded) {
  add_node("a");
  add_node("b");
  Service web = service("web");
  web.spec.ports = {{80, 8080, Protocol::kTcp, PublishMode::kHost, {}}};
  EXPECT_EQ(place(web, 3), "a1 b1");
  EXPECT_EQ(refusal_,
            "no suitable node (host-mode port 8080 already in use on 2 nodes): publish another "
            "port or add a node");
  Service api = service("api");
  api.spec.task.placement.most_per_node = 2;
  EXPECT_EQ(place(api, 9), "a2 b2");
  EXPECT_EQ(refusal_,
            "no suitable node (replica limit of 2 reached on 2 nodes): raise "
            "--replicas-max-per-node or add a node");
}

TEST_F(SchedulerTest, WhereItKeepsFailingIsTakenLast) {
  add_node("a");
  add_node("b");
  const Service web = service("web");
  for (size_t i = 0; i < Scheduler::kMostFailures; ++i) {
    scheduler_.note_failure(id("a"), web.id, kNow);
  }
  EXPECT_EQ(place(web, 3), "b3");
  EXPECT_EQ(place(service("api"), 1), "a1") << "others may run there";
  const WallTime later = kNow + Scheduler::kFailuresWithin + std::chrono::seconds(1);
  EXPECT_EQ(scheduler_.place(web, web.spec.task, 1, later).nodes, std::vector{id("a")});
}

TEST_F(SchedulerTest, FailuresComeBeforeTheSpread) {
  add_node("a", "east");
  add_node("b", "west");
  add_node("c", "west");
  Service web = service("web");
  web.spec.task.placement.spread = {"node.labels.zone"};
  const auto retry = [&](const Scheduler::Avoided& avoided) {
    return scheduler_.place(web, web.spec.task, 1, kNow, {&avoided, 1}).nodes.at(0);
  };
  EXPECT_EQ(retry({id("a")}), id("b"));
  EXPECT_EQ(retry({id("c"), id("a")}), id("b"));
  EXPECT_EQ(retry({id("b"), id("c"), id("b"), id("a")}), id("c")) << "the oldest failure";
  for (size_t i = 0; i < Scheduler::kMostFailures; ++i) {
    scheduler_.note_failure(id("a"), web.id, kNow);
  }
  EXPECT_EQ(place(web, 1), "c1");
  EXPECT_EQ(retry({id("b"), id("c")}), id("b")) << "the service keeps failing on a";
}

}  // namespace
}  // namespace shoal::manager
