#include "manager/control/rebalance.h"

#include "manager/orchestrator/orchestrator_fixture.h"

namespace shoal::manager {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

// The services start while h3 is drained.
class RebalanceTest : public OrchestratorTest {
 protected:
  RebalanceTest() { set_availability("h3", Availability::kDrain); }

  void start(const std::string& name, ServiceSpec wanted) {
    wanted.name = name;
    apply(CreateService{id_of<ServiceId>(name), std::move(wanted)});
    pass(2);
  }
  void activate() { set_availability("h3", Availability::kActive); }

  // Returns the plan as lines, and stores its moves if `store` is true.
  std::vector<std::string> rebalance(const std::vector<std::string>& names = {},
                                     bool store = false) {
    const auto plan = control::plan_rebalance(store_, names, summarize);
    if (!plan) return {plan.error().message};
    std::vector<std::string> lines;
    MoveTasks command;
    for (const control::PlannedMove& move : plan->moves) {
      lines.push_back(store_.service(move.task->service_id)->spec.name + " " +
                      store_.node_name(move.task->node_id) + ">" + store_.node_name(move.to) +
                      (move.in_progress ? " in progress" : ""));
      command.moves.push_back({move.task->id, move.to});
    }
    for (const control::PlannedStay& stay : plan->stays) {
      const std::string node = stay.task != nullptr ? store_.node_name(stay.task->node_id) : "all";
      lines.push_back(stay.service->spec.name + " " + node + ": " + stay.reason);
    }
    if (store) apply(command);
    return lines;
  }
  const Service& web() const { return *store_.service(id_of<ServiceId>("web")); }
};

TEST_F(RebalanceTest, MovesTasksWithoutChangingTheServiceAndSurvivesAnElection) {
  start("web", spec(6));
  EXPECT_THAT(rebalance(), IsEmpty());
  activate();
  const Service before = web();
  EXPECT_THAT(rebalance({"web"}, true), ElementsAre("web h1>h3", "web h2>h3"));
  EXPECT_THAT(rebalance(), ElementsAre("web h1>h3 in progress", "web h2>h3 in progress"));
  for (int second = 0; second < 20; ++second) {
    orchestrator_.become_leader();
    pass();
    EXPECT_THAT(rebalance(), testing::Each(testing::EndsWith("in progress")));
  }
  EXPECT_EQ(running(), (std::map<std::string, size_t>{{"h1", 2}, {"h2", 2}, {"h3", 2}}));
  EXPECT_EQ(store_.tasks_of(web().id).size(), 8U);
  EXPECT_TRUE(web() == before);
  EXPECT_THAT(rebalance(), IsEmpty());
}

TEST_F(RebalanceTest, EvensOutTheTotalLoadOnlyWithoutNames) {
  for (const char* name : {"a", "b", "c"}) start(name, spec(1));
  activate();
  EXPECT_THAT(rebalance({"a", "b", "c"}), IsEmpty());
  EXPECT_THAT(rebalance(), ElementsAre("a h1>h3"));
}

TEST_F(RebalanceTest, LeavesTasksWithTheirVolumesAndMovesOthersInstead) {
  ServiceSpec database = spec(1);
  database.task.container = "data";
  start("a", database);
  database.task.container = "other";  // Services that name one volume share a node.
  start("b", database);
  start("c", spec(1));
  activate();
  EXPECT_THAT(rebalance(), ElementsAre("c h1>h3"));
}

TEST_F(RebalanceTest, SaysWhyTasksStay) {
  ServiceSpec wanted = spec(3);
  wanted.task.container = "data";
  start("db", wanted);
  wanted = spec(3);
  wanted.labels["shoal.stable"] = "true";
  start("etcd", wanted);
  wanted = spec(2);
  wanted.task.placement.constraints = {"node.hostname==h1"};
  start("fixed", wanted);
  start("web", spec(3));
  wanted = spec(3);
  wanted.task.image = "web:2";
  update(wanted);
  activate();
  EXPECT_THAT(
      rebalance(),
      ElementsAre("db all: the service uses the local volume data",
                  "etcd all: the service has the label shoal.stable",
                  "fixed h1: node h3 cannot run it (constraint node.hostname==h1 not satisfied)",
                  "web all: an update is in progress"));
}

TEST_F(RebalanceTest, TakesNoTaskFromAPausedNode) {
  start("web", spec(3));
  activate();
  set_availability("h1", Availability::kPause);
  EXPECT_THAT(rebalance(), ElementsAre("web h1: its node is paused"));
}

TEST_F(RebalanceTest, RefusesServicesThatAreNotReplicated) {
  ServiceSpec global = spec(0);
  global.mode = ServiceMode::kGlobal;
  start("agent", global);
  EXPECT_THAT(rebalance(), IsEmpty());
  EXPECT_THAT(rebalance({"agent"}), ElementsAre("cannot rebalance service \"agent\", because it is "
                                                "global: name only replicated services"));
  EXPECT_THAT(rebalance({"nothing"}), ElementsAre(testing::HasSubstr("nothing")));
}

TEST_F(RebalanceTest, StoreMarksOnlyTasksThatShouldRun) {
  start("web", spec(2));
  const TaskId first = store_.tasks_of(web().id)[0]->id;
  const TaskId second = store_.tasks_of(web().id)[1]->id;
  const auto h3 = id_of<NodeId>("h3");
  ChangeTasks stop;
  stop.service = web().id;
  stop.stop = {second};
  run(stop);
  EXPECT_THAT(run(MoveTasks{{{first, id_of<NodeId>("unknown")}, {second, h3}}}).changes, IsEmpty());
  run(MoveTasks{{{first, h3}}});
  EXPECT_EQ(store_.task(first)->move_to, h3);
  EXPECT_EQ(store_.task(first)->move_requested_at, now_);
  EXPECT_THAT(run(MoveTasks{{{first, h3}}}).changes, IsEmpty());
  run(MoveTasks{{{first, NodeId()}}});
  EXPECT_TRUE(store_.task(first)->move_to.empty());
}

}  // namespace
}  // namespace shoal::manager
