// The orchestrator upon a real store, with nodes that do as they are told.
#include "manager/orchestrator/orchestrator.h"

#include <algorithm>
#include <set>

#include "manager/orchestrator/orchestrator_fixture.h"

namespace shoal::manager {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;

class OrchestratorSeedTest : public OrchestratorTest, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(Seeds, OrchestratorSeedTest, testing::Range(1, 21));

using Nodes = std::map<std::string, size_t>;

TEST_F(OrchestratorTest, AServiceGetsItsTasksInOneCommand) {
  create(spec(6));
  EXPECT_EQ(propose(), 1U);
  pass();
  EXPECT_EQ(running(), (Nodes{{"h1", 2}, {"h2", 2}, {"h3", 2}}));
  EXPECT_EQ(propose(), 0U) << "and then there is nothing to do";
}

TEST_F(OrchestratorTest, ScalingChangesWhatIsTooManyOrTooFew) {
  create(spec(3));
  propose();
  pass();
  update(spec(9));
  propose();
  pass();
  EXPECT_EQ(running(), (Nodes{{"h1", 3}, {"h2", 3}, {"h3", 3}}));
  update(spec(3));
  propose();
  pass(2);
  EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h2", 1}, {"h3", 1}}));
  EXPECT_EQ(store_.task_count(), 3U);
}

TEST_F(OrchestratorTest, TasksOfALostOrDrainedNodeAreElsewhere) {
  create(spec(3));
  propose();
  pass();
  set_state("h3", NodeState::kDown);
  propose();
  pass();
  EXPECT_EQ(running().size(), 2U);
  EXPECT_FALSE(running().contains("h3"));
  set_availability("h2", Availability::kDrain);
  const size_t before = running()["h1"];
  slow_to_stop_ = true;
  pass(5);
  EXPECT_EQ(running(), (Nodes{{"h1", before}})) << "the old tasks have to stop first";
  slow_to_stop_ = false;
  pass(2);
  EXPECT_EQ(running(), (Nodes{{"h1", 3}}));
}

TEST_F(OrchestratorTest, AReplacementStaysInTheZoneOfALostNode) {
  for (const char* name : {"h1", "h2", "h3"}) {
    UpdateNode label;
    label.id = id_of<NodeId>(name);
    label.spec = store_.node(label.id)->spec;
    label.spec->labels = {{"zone", name == std::string("h1") ? "a" : "b"}};
    apply(label);
  }
  ServiceSpec web = spec(8);
  web.task.placement.spread = {"node.labels.zone"};
  create(web);
  pass(2);
  EXPECT_EQ(running(), (Nodes{{"h1", 4}, {"h2", 2}, {"h3", 2}}));
  set_state("h3", NodeState::kDown);
  pass(2);
  EXPECT_EQ(running(), (Nodes{{"h1", 4}, {"h2", 4}}));
  web.replicas = 10;
  update(web);
  pass(2);
  EXPECT_EQ(running(), (Nodes{{"h1", 5}, {"h2", 5}})) << "the lost tasks do not count";
}

TEST_F(OrchestratorTest, WhatANodeRejectsAgainAndAgainGoesToAnother) {
  rejecting_ = id_of<NodeId>("h2");
  create(spec(3));
  pass(60);
  std::map<std::string, size_t> tasks = running();
  EXPECT_EQ(tasks["h1"] + tasks["h3"], 3U);
}

TEST_F(OrchestratorTest, WhatNoNodeCanTakeSaysSoAndIsPlacedLater) {
  ServiceSpec picky = spec(2);
  picky.task.placement.constraints = {"node.labels.disk==ssd"};
  create(picky);
  propose();
  for (const Task* task : store_.tasks_of(id_of<ServiceId>("web"))) {
    EXPECT_EQ(task->status.state, TaskState::kPending);
    EXPECT_THAT(task->status.message, HasSubstr("node.labels.disk==ssd"));
  }
  EXPECT_EQ(store_.task_count(), 2U);
  now_ = now_ + seconds(2);
  EXPECT_EQ(propose(), 0U) << "to say the same again is no news";
  UpdateNode label;
  label.id = id_of<NodeId>("h2");
  label.spec = store_.node(label.id)->spec;
  label.spec->labels = {{"disk", "ssd"}};
  apply(label);
  propose();
  pass();
  EXPECT_EQ(running(), (Nodes{{"h2", 2}}));
}

TEST_F(OrchestratorTest, TasksWithoutAnAddressWaitWithoutATimer) {
  CreateNetwork small = network_op("small");
  small.spec.subnets.push_back({prefix("172.30.0.0/29"), {}, {}, {}, {}});
  apply(small);
  ServiceSpec web = spec(6);
  web.task.networks = {{id_of<NetworkId>("small"), {}, {}}};
  create(web);
  propose();
  pass();
  EXPECT_EQ(store_.task_count(), 6U);
  size_t placed = 0;
  for (const auto& [node, count] : running()) placed += count;
  EXPECT_EQ(placed, 4U);
  EXPECT_FALSE(orchestrator_.next_deadline().has_value());
}

TEST_F(OrchestratorTest, AnUpdateReplacesTheTasksOneByOne) {
  create(spec(3));
  propose();
  pass();
  ServiceSpec next = spec(3);
  next.task.image = "web:2";
  next.update.monitor = seconds(1);
  update(next);
  size_t fewest = 3;
  for (int i = 0; i < 20; ++i) {
    propose();
    pass();
    size_t now = 0;
    for (const auto& [node, count] : running()) now += count;
    fewest = std::min(fewest, now);
  }
  const Service& service = **store_.find_service("web");
  EXPECT_EQ(service.update.state, UpdateState::kCompleted);
  EXPECT_EQ(fewest, 2U);
  for (const Task* task : store_.tasks_of(service.id)) {
    EXPECT_TRUE(task->is_over() || task->revision == service.revision);
  }
}

TEST_F(OrchestratorTest, ANewConstraintIsAnUpdateLikeAnyOther) {
  create(spec(3));
  pass(2);
  ServiceSpec next = spec(3);
  next.task.placement.constraints = {"node.hostname==mistyped"};
  update(next);
  pass(20);
  EXPECT_EQ(running().size(), 3U) << "no task stops before its successor has a node";
  next.task.placement.constraints = {"node.hostname==h2"};
  update(next);
  pass(20);
  EXPECT_EQ(running(), (Nodes{{"h2", 3}}));
}

TEST_F(OrchestratorTest, ANodeThatStaysDownGivesBackItsAddressesAfterADay) {
  create(spec(3));
  pass(2);
  set_state("h3", NodeState::kDown);
  apply(RemoveService{id_of<ServiceId>("web")});
  pass(2);
  now_ = now_ + (kOrphanedAfter - seconds(5));
  pass();
  EXPECT_EQ(store_.endpoint_count(), 1U) << "it may still run there";
  pass(5);
  EXPECT_EQ(store_.endpoint_count(), 0U);
  EXPECT_EQ(store_.task_count(), 0U);
}

TEST_F(OrchestratorTest, AGlobalServiceIsOnEveryNodeThatMayHaveIt) {
  ServiceSpec agent = spec(0);
  agent.mode = ServiceMode::kGlobal;
  create(agent);
  propose();
  pass();
  EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h2", 1}, {"h3", 1}}));
  apply(CreateNode{test_node("h4")});
  set_state("h4", NodeState::kReady);
  propose();
  pass();
  EXPECT_EQ(running().size(), 4U);
  apply(RemoveNode{id_of<NodeId>("h4"), true});
  propose();
  EXPECT_EQ(store_.task_count(), 3U);
}

TEST_F(OrchestratorTest, AnUpdateOfAGlobalServiceLeavesAPausedNodeForLater) {
  ServiceSpec agent = spec(0);
  agent.mode = ServiceMode::kGlobal;
  create(agent);
  pass(2);
  const auto service = [&] { return store_.service(id_of<ServiceId>("web")); };
  const auto outdated = [&] {
    return std::ranges::count_if(store_.tasks_of(service()->id), [&](const Task* task) {
      return !task->is_over() && task->revision != service()->revision;
    });
  };
  for (const UpdateOrder order : {UpdateOrder::kStopFirst, UpdateOrder::kStartFirst}) {
    set_availability("h2", Availability::kPause);
    agent.update.order = order;
    agent.task.image += "1";
    update(agent);
    pass(30);
    EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h2", 1}, {"h3", 1}}));
    EXPECT_EQ(outdated(), 1);
    EXPECT_EQ(service()->update.state, UpdateState::kCompleted);
    set_availability("h2", Availability::kActive);
    pass(30);
    EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h2", 1}, {"h3", 1}}));
    EXPECT_EQ(outdated(), 0);
    EXPECT_EQ(service()->update.state, UpdateState::kCompleted);
  }
}

TEST_F(OrchestratorTest, AGlobalServiceSaysWhichNodeCannotHaveItAndWhy) {
  const auto set_memory = [this](const std::string& node, int64_t bytes) {
    UpdateNode op;
    op.id = id_of<NodeId>(node);
    op.description = store_.node(op.id)->description;
    op.description->memory = bytes;
    apply(op);
  };
  for (const char* name : {"h1", "h2", "h3"}) set_memory(name, 1 << 30);
  set_memory("h2", 1 << 20);
  ServiceSpec agent = spec(0);
  agent.mode = ServiceMode::kGlobal;
  agent.task.reserved.memory = 512 << 20;
  create(agent);
  propose();
  pass();
  EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h3", 1}}));
  const auto on_h2 = store_.tasks_of_node(id_of<NodeId>("h2"));
  ASSERT_EQ(on_h2.size(), 1U);
  EXPECT_EQ(on_h2[0]->status.state, TaskState::kPending);
  EXPECT_EQ(on_h2[0]->status.message,
            "node h2 cannot run the task (less than 512 MiB of memory left to reserve): reserve "
            "less or add a node");
  EXPECT_EQ(store_.endpoint_count(), 3U) << "no address for what does not run, and the VIP";
  now_ = now_ + seconds(2);
  EXPECT_EQ(propose(), 0U) << "to say the same again is no news";

  set_memory("h2", 1 << 30);
  propose();
  pass();
  EXPECT_EQ(running().size(), 3U);
  EXPECT_EQ(store_.task_count(), 3U);
  set_memory("h2", 1 << 20);
  agent.task.image = "web:2";
  update(agent);
  pass(15);
  EXPECT_EQ(running().size(), 3U) << "the old task stays on h2";
  EXPECT_THAT(store_.service(id_of<ServiceId>("web"))->update.message,
              HasSubstr("node h2 cannot run the task"));
  apply(RemoveService{id_of<ServiceId>("web")});
  pass(2);
  EXPECT_EQ(store_.task_count(), 0U);
}

TEST_F(OrchestratorTest, ARemovedServiceLeavesNothing) {
  create(spec(3));
  propose();
  pass();
  apply(RemoveService{id_of<ServiceId>("web")});
  propose();
  pass(2);
  EXPECT_EQ(store_.task_count(), 0U);
  EXPECT_EQ(store_.endpoint_count(), 0U);
}

TEST_F(OrchestratorTest, ANewLeaderGoesOnAndARefusedProposalIsMadeAgain) {
  create(spec(4));
  auto proposals = orchestrator_.take_proposals(now_);
  ASSERT_EQ(proposals.size(), 1U);
  orchestrator_.answered(proposals[0].service, false, now_);
  EXPECT_TRUE(orchestrator_.take_proposals(now_).empty()) << "not at once";
  now_ = now_ + seconds(1);
  propose();
  EXPECT_EQ(store_.task_count(), 4U);

  Orchestrator next(store_, rng_, summarize);
  next.become_leader();
  EXPECT_TRUE(next.take_proposals(now_).empty()) << "it sees what is there";
}

TEST_F(OrchestratorTest, ReservationsAreCountedAndGivenBack) {
  for (const char* name : {"h1", "h2", "h3"}) {
    UpdateNode op;
    op.id = id_of<NodeId>(name);
    op.description = store_.node(op.id)->description;
    op.description->memory = 1 << 30;
    apply(op);
  }
  ServiceSpec web = spec(4);
  web.task.reserved.memory = 1 << 30;
  create(web);
  propose();
  pass();
  EXPECT_EQ(running().size(), 3U);
  apply(RemoveService{id_of<ServiceId>("web")});
  propose();
  pass(2);
  create(web);
  propose();
  pass();
  EXPECT_EQ(running().size(), 3U);
}

// Nodes go, come and are drained, tasks fail, the service changes, leaders change, proposals are
// lost: once all that is over there is exactly what is wanted, and no address too many.
TEST_P(OrchestratorSeedTest, WhateverHappensItEndsAsWanted) {
  create(spec(4));
  SeededRng dice(GetParam());
  auto leader = std::make_unique<Orchestrator>(store_, rng_, summarize);
  leader->become_leader();
  const auto tell = [&](const std::vector<Change>& changes) { leader->applied(changes, now_); };
  const auto turn = [&](bool lossy) {
    for (auto& proposal : leader->take_proposals(now_)) {
      const bool lost = lossy && dice.below(5) == 0;
      if (!lost) tell(run(std::move(proposal.operation)).changes);
      leader->answered(proposal.service, !lost, now_);
    }
  };
  const auto serve = [&](bool faulty) {
    for (const Node* node : store_.nodes()) {
      if (node->status.state != NodeState::kReady) continue;
      ReportTasks news{node->id, {}};
      for (const Task* task : store_.tasks_of_node(node->id)) {
        TaskStatus status{TaskState::kRunning, now_, now_, "", 0, ""};
        if (task->desired == TaskState::kReady) status = {TaskState::kReady, now_};
        if (!is_wanted(*task)) status.state = TaskState::kShutdown;
        if (faulty && dice.below(10) == 0) status.state = TaskState::kFailed;
        if (status.state > task->status.state) news.reports.push_back({task->id, status});
      }
      tell(run(news).changes);
    }
  };
  ServiceSpec wanted = spec(4);
  for (int step = 0; step < 3000; ++step) {
    now_ = now_ + std::chrono::milliseconds(dice.below(3000));
    const std::string node = "h" + std::to_string(1 + dice.below(3));
    UpdateNode change;
    change.id = id_of<NodeId>(node);
    switch (dice.below(12)) {
      case 0:
        change.status =
            NodeStatus{dice.below(2) == 0 ? NodeState::kDown : NodeState::kReady, "", {}};
        break;
      case 1:
        change.spec = store_.node(change.id)->spec;
        change.spec->availability = static_cast<Availability>(dice.below(3));
        break;
      case 2:
        wanted.replicas = static_cast<uint32_t>(dice.below(12));
        tell(run(UpdateService{id_of<ServiceId>("web"), 0, wanted, false}).changes);
        break;
      case 3:
        wanted.task.image = "web:" + std::to_string(dice.below(4));
        wanted.update.order = static_cast<UpdateOrder>(dice.below(2));
        wanted.update.parallelism = static_cast<uint32_t>(dice.below(3));
        wanted.update.on_failure = FailureAction::kContinue;
        tell(run(UpdateService{id_of<ServiceId>("web"), 0, wanted, false}).changes);
        break;
      case 4:
        leader = std::make_unique<Orchestrator>(store_, rng_, summarize);
        leader->become_leader();
        break;
      default:
        serve(true);
    }
    if (change.spec || change.status) tell(run(change).changes);
    turn(true);
  }
  for (const char* name : {"h1", "h2", "h3"}) {
    UpdateNode well;
    well.id = id_of<NodeId>(name);
    well.spec = store_.node(well.id)->spec;
    well.spec->availability = Availability::kActive;
    well.status = NodeStatus{NodeState::kReady, "", {}};
    tell(run(well).changes);
  }
  for (int step = 0; step < 300; ++step) {
    now_ = now_ + seconds(1);
    turn(false);
    serve(false);
  }
  size_t count = 0;
  for (const auto& [node, tasks] : running()) count += tasks;
  EXPECT_EQ(count, wanted.replicas);
  size_t alive = 0;
  for (const Task* task : store_.tasks_of(id_of<ServiceId>("web"))) {
    if (task->is_over()) continue;
    ++alive;
    EXPECT_EQ(task->revision, (*store_.find_service("web"))->revision);
  }
  EXPECT_EQ(alive, wanted.replicas);
  EXPECT_EQ(store_.endpoint_count(), wanted.replicas + 1) << "one for each task, and the VIP";
}

}  // namespace
}  // namespace shoal::manager
