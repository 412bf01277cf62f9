#include "manager/orchestrator/orchestrator_fixture.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {
namespace {

class StoppedServices : public OrchestratorTest {
 protected:
  const Service& web() const { return *store_.service(id_of<ServiceId>("web")); }
  void set(RunState state, int seconds = 3) {
    apply(UpdateService{.id = web().id, .spec = web().spec, .run_state = state});
    pass(seconds);
  }
  void expect_stop_and_start(ServiceMode mode) {
    ServiceSpec wanted = spec(3);
    wanted.mode = mode;
    wanted.task.restart.condition = RestartCondition::kNone;
    create(wanted);
    pass(3);
    set(RunState::kStop, 20);
    EXPECT_TRUE(running().empty());
    EXPECT_EQ(store_.tasks_of(web().id).size(), 3U) << "the logs must stay";
    set(RunState::kStart);
    EXPECT_EQ(running().size(), 3U);
    set(RunState::kStart);
    EXPECT_EQ(store_.tasks_of(web().id).size(), 6U) << "running tasks must stay";
  }
};

TEST_F(StoppedServices, Replicated) { expect_stop_and_start(ServiceMode::kReplicated); }
TEST_F(StoppedServices, Global) { expect_stop_and_start(ServiceMode::kGlobal); }
TEST_F(StoppedServices, Job) { expect_stop_and_start(ServiceMode::kReplicatedJob); }

TEST_F(StoppedServices, KeepTheirDataAndTheirRollback) {
  ServiceSpec wanted = spec(1);
  wanted.labels[kStableLabel] = "true";
  wanted.task.container = "data";
  create(wanted);
  wanted.task.image = "web:2";
  update(wanted);
  pass(3);
  const auto home = running();
  slow_to_stop_ = true;
  set(RunState::kStop);
  set(RunState::kStartAndUpdate);
  EXPECT_TRUE(running().empty()) << "the first task still has the data open";
  slow_to_stop_ = false;
  pass(3);
  EXPECT_EQ(running(), home);
  EXPECT_EQ(web().previous.value_or(ServiceSpec()).task.image, "web:1");
}

TEST_F(StoppedServices, ATaskOnANodeThatReturnsStops) {
  ServiceSpec wanted = spec(1);
  wanted.task.placement.constraints = {"node.hostname==h2"};
  create(wanted);
  pass(3);
  set_state("h2", NodeState::kDown);
  pass(3);
  set(RunState::kStop);
  set_state("h2", NodeState::kReady);
  pass(30);
  for (const Task* task : store_.tasks_of(web().id)) EXPECT_TRUE(task->is_over());
}

TEST_F(StoppedServices, AScheduleWaitsForTheStart) {
  ServiceSpec wanted = spec(1);
  wanted.mode = ServiceMode::kReplicatedJob;
  wanted.labels[kScheduleLabel] = "* * * * *";
  apply(CreateService{.id = id_of<ServiceId>("web"), .spec = wanted, .scheduled = true});
  set(RunState::kStop, 130);
  EXPECT_TRUE(store_.tasks_of(web().id).empty());
  set(RunState::kStart);
  EXPECT_EQ(running().size(), 1U);
}

}  // namespace
}  // namespace shoal::manager
