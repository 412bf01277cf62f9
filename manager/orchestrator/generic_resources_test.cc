// Generic resources, and other features that only some nodes have.
#include "model/generic_resources.h"

#include <gmock/gmock.h>

#include "manager/orchestrator/handover_fixture.h"
#include "manager/orchestrator/service_warnings.h"

namespace shoal::manager {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class NodeOffers : public HandoverTest {
 protected:
  NodeOffers() { web_.task.reserved.generic = {{"gpu", 1, ""}}; }

  void offer(const std::string& node, const Lines& resources, const Labels& labels = {}) {
    UpdateNode op{.id = id_of<NodeId>(node)};
    op.description = store_.node(op.id)->description;
    op.description->engine_labels = labels;
    GenericResources& offered = op.description->generic_resources;
    offered.clear();
    for (const std::string& text : resources) offered.push_back(*parse_generic_resource(text));
    apply(op);
  }
  // Returns "NODE VARIABLE" for each task that runs, sorted.
  Lines holders() const {
    Lines out;
    for (const Task* task : tasks()) {
      if (task->status.state != TaskState::kRunning) continue;
      for (const std::string& variable : resource_variables(task->generic_resources)) {
        out.push_back(store_.node_name(task->node_id) + " " + variable.substr(16));
      }
    }
    std::ranges::sort(out);
    return out;
  }
  std::string pending_reason() const {
    for (const Task* task : tasks()) {
      if (task->status.state == TaskState::kPending) return task->status.message;
    }
    return "";
  }
};

TEST_F(NodeOffers, EachNameGoesToOneTaskAndNumbersAddUp) {
  offer("h1", {"gpu=a", "gpu=b", "gpu=c", "gpu=d", "gpu=e"});
  offer("h2", {"gpu=3"});
  web_.task.reserved.generic = {{"gpu", 2, ""}};
  web_.replicas = 4;
  start();
  EXPECT_THAT(holders(), ElementsAre("h1 GPU=a,b", "h1 GPU=c,d", "h2 GPU=2"));
  EXPECT_EQ(pending_reason(),
            "no suitable node (generic resource gpu not offered on 1 node; less than 2 of generic "
            "resource gpu left to reserve on 2 nodes): add it to node-generic-resources on a node; "
            "reserve less or add a node");
  offer("h2", {"gpu=4"});
  pass(2);
  EXPECT_EQ(serving().size(), 4U);
}

TEST_F(NodeOffers, ANewLeaderKnowsWhichNamesAreTaken) {
  offer("h1", {"gpu=a", "gpu=b"});
  start();
  orchestrator_.become_leader();
  web_.replicas = 3;
  change();
  pass(2);
  EXPECT_THAT(holders(), ElementsAre("h1 GPU=a", "h1 GPU=b"));
}

TEST_F(NodeOffers, ANewLeaderWaitsForTheTaskOfARemovedService) {
  offer("h1", {"gpu=a"});
  ServiceSpec earlier = web_;
  earlier.name = "earlier";
  apply(CreateService{id_of<ServiceId>("earlier"), earlier});
  pass(3);
  slow_to_stop_ = true;
  apply(RemoveService{id_of<ServiceId>("earlier")});
  orchestrator_.become_leader();
  start();
  EXPECT_THAT(pending_reason(), HasSubstr("less than 1 of generic resource gpu"));
  slow_to_stop_ = false;
  pass(3);
  EXPECT_THAT(holders(), ElementsAre("h1 GPU=a"));
}

TEST_F(NodeOffers, AStoppingTaskKeepsItsNameUntilItHasEnded) {
  offer("h1", {"gpu=a"});
  for (const UpdateOrder order : {UpdateOrder::kStopFirst, UpdateOrder::kStartFirst}) {
    web_.update.order = order;
    if (order == UpdateOrder::kStopFirst) start();
    const std::set<TaskId> before = serving();
    slow_to_stop_ = true;
    release();
    pass(3);
    EXPECT_THAT(holders(), ElementsAre("h1 GPU=a"));
    slow_to_stop_ = false;
    pass(10);
    EXPECT_THAT(holders(), ElementsAre("h1 GPU=a"));
    EXPECT_NE(serving(), before);
    EXPECT_EQ(status().state, UpdateState::kCompleted);
  }
}

TEST_F(NodeOffers, StartFirstUsesAFreeName) {
  offer("h1", {"gpu=a", "gpu=b"});
  web_.update.order = UpdateOrder::kStartFirst;
  start();
  release();
  EXPECT_EQ(fewest_during(10), 1U);
  EXPECT_THAT(holders(), ElementsAre("h1 GPU=b"));
}

TEST_F(NodeOffers, NoTwoRunningTasksEverShareAName) {
  SeededRng dice(7);
  for (const ServiceMode mode : {ServiceMode::kReplicated, ServiceMode::kGlobal}) {
    web_.mode = mode;
    create(web_);
    for (int step = 0; step < 400; ++step) {
      const std::string node = "h" + std::to_string(1 + dice.next() % 3);
      const Lines names = {"gpu=a", "gpu=b", "gpu=c"};
      const uint64_t act = dice.next() % 10;
      if (act < 2)
        offer(node, Lines(names.begin() + static_cast<int>(dice.next() % 3), names.end()));
      if (act == 2) web_.update.order = static_cast<UpdateOrder>(dice.next() % 2);
      if (act == 3 && mode == ServiceMode::kReplicated) web_.replicas = dice.next() % 8;
      if (act == 4) web_.update.parallelism = dice.next() % 3;
      if (act >= 2 && act <= 4) change();
      if (act == 5) release();
      if (act == 6) slow_to_stop_ = !slow_to_stop_;
      if (act == 7) orchestrator_.become_leader();
      pass();
      const Lines all = holders();
      ASSERT_EQ(std::ranges::adjacent_find(all), all.end()) << "step " << step;
    }
    slow_to_stop_ = false;
    apply(RemoveService{service().id});
    pass(3);
  }
}

TEST_F(NodeOffers, ATaskMovesWhenItsUnitIsNoLongerOffered) {
  offer("h1", {"gpu=a", "gpu=b"});
  start();
  const std::set<TaskId> before = serving();
  offer("h1", {"gpu=c", "gpu=a"});
  pass(10);
  EXPECT_EQ(serving(), before);
  offer("h1", {"gpu=c"});
  pass(10);
  EXPECT_THAT(holders(), ElementsAre("h1 GPU=c"));
}

TEST_F(NodeOffers, TasksSpreadOverEngineLabels) {
  offer("h1", {}, {{"zone", "a"}});
  offer("h2", {}, {{"zone", "a"}});
  offer("h3", {}, {{"zone", "b"}});
  web_ = spec(4);
  web_.task.placement.spread = {"engine.labels.zone"};
  start();
  EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h2", 1}, {"h3", 2}}));
}

TEST_F(NodeOffers, AnUpdateKeepsASummaryWithASemicolon) {
  offer("h1", {"gpu=a"});
  start();
  release();
  pass(10);
  UpdateService back{service().id, 0, {}, true};
  back.rollback_message = "first; second";
  offer("h1", {});
  apply(back);
  pass(10);
  EXPECT_THAT(status().message, testing::StartsWith("first; second; waiting for task web.1: no "));
  offer("h1", {"gpu=a"});
  pass(2);
  EXPECT_EQ(status().message, "first; second");
}

TEST(UnreservedResources, TheRemedyAsksForEachKindByNumber) {
  Service service;
  service.spec.name = "web";
  const HealthWarning named =
      unreserved_warning(service, {{"gpu", 1, ""}, {"ssd", 0, "a"}, {"ssd", 0, "b"}});
  EXPECT_THAT(named.cause, HasSubstr("cannot ask for a unit by name"));
  EXPECT_THAT(named.remedy, HasSubstr("-add gpu=1 --generic-resource-add ssd=2 web`"));
  EXPECT_THAT(unreserved_warning(service, {{"", 1, ""}}).remedy, HasSubstr("a corrected list"));
}

}  // namespace
}  // namespace shoal::manager
