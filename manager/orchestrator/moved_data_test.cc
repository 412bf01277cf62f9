// The commands of `shoal service move`, and what a rollback and a release do with a pinned server.
#include "manager/control/data_moves.h"
#include "manager/control/kept_data.h"
#include "manager/orchestrator/slot_homes_fixture.h"
#include "model/container/project.h"
#include "model/data_ties.h"
#include "model/project_data.h"

namespace shoal::manager {
namespace {

class MovedDataTest : public SlotHomesTest {
 protected:
  using Placed = std::map<std::string, size_t>;

  static std::string pin(const char* node) {
    return std::string(kPinPrefix) + id_of<NodeId>(node).str();
  }
  void start_project_server() {
    db_.labels = {{kStackLabel, "shop"}, {kComposeProjectLabel, "shop"}};
    db_.task.placement.constraints = {pin("h3")};
    start(true);
  }
  Result<control::MovePlan> plan(const char* node = "h2") const {
    return control::plan_move(store_, "web", node, summarize);
  }
  void carry_out(const Result<Command>& command) {
    ASSERT_TRUE(command.ok()) << command.error().message;
    apply(command->operation);
    pass(4);
  }
  void stop() { carry_out(control::stop_services(store_, plan().value(), {now_, rng_})); }
  Result<Command> switch_over() {
    return control::switch_services(store_, plan().value(), summarize, {now_, rng_});
  }
  void start_again() { carry_out(control::start_services(store_, plan().value(), {now_, rng_})); }
};

TEST_F(MovedDataTest, AStableSlotStartsOnTheNewNodeOnlyAfterTheSwitch) {
  start(true);
  EXPECT_FALSE(switch_over().ok()) << "the server still runs";
  stop();
  EXPECT_EQ(running(), Placed());
  start_again();
  EXPECT_EQ(running(), (Placed{{"h3", 1}}));
  stop();
  carry_out(switch_over());
  EXPECT_EQ(running(), Placed());
  start_again();
  EXPECT_EQ(running(), (Placed{{"h2", 1}}));
  EXPECT_THAT(codes(), testing::IsEmpty());
}

TEST_F(MovedDataTest, TheSwitchWaitsForATaskThatIsSlowToStop) {
  start(true);
  slow_to_stop_ = true;
  stop();
  EXPECT_FALSE(switch_over().ok());
}

TEST_F(MovedDataTest, AServiceThatSharesTheVolumeOnThatNodeMovesToo) {
  start(true);
  ServiceSpec other = db_;
  other.name = "backup";
  other.task.placement.constraints = {pin("h3")};
  apply(CreateService{id_of<ServiceId>("backup"), other});
  pass(3);
  const control::MovePlan moved = plan().value();
  EXPECT_EQ(moved.services.size(), 2U);
  ASSERT_EQ(moved.storage.size(), 1U);
  EXPECT_EQ(moved.storage[0].source, "data");
}

TEST_F(MovedDataTest, AMoveNeedsBothNodesAndAPlaceToRun) {
  db_.task.placement.constraints = {"node.role==worker"};
  start(true);
  EXPECT_THAT(plan("h1").error().message, testing::HasSubstr("--constraint-rm"));
  set_state("h3", NodeState::kDown);
  EXPECT_THAT(plan().error().message, testing::HasSubstr("node h3 is down"));
}

TEST_F(MovedDataTest, ARollbackAfterAMoveKeepsTheNewNode) {
  start_project_server();
  db_.task.image = "web:2";
  change();
  stop();
  carry_out(switch_over());
  start_again();
  const auto same_mounts = [](const std::string& target, const std::string&) { return target; };
  const std::optional<ServiceSpec> back =
      control::rollback_with_data(store_, service(), *service().previous, summarize, same_mounts);
  EXPECT_EQ(back.value_or(ServiceSpec()).task.image, "web:1");
  EXPECT_THAT(back.value_or(ServiceSpec()).task.placement.constraints,
              testing::ElementsAre(pin("h2")));
}

TEST_F(MovedDataTest, TheReleaseOfASlotAlsoEndsThePinOfItsDeployment) {
  start_project_server();
  const std::string task = current().task.id.str();
  set_availability("h3", Availability::kDrain);
  pass(4);
  db_.labels[kReleaseLabel] = task;
  control::repin_released(store_, service(), summarize, db_);
  change();
  EXPECT_EQ(running(), (Placed{{"h1", 1}}));
}

TEST_F(MovedDataTest, OnlyAProjectsSoleReplicaOutsideAnUpdateMayRecover) {
  start_project_server();
  Service changed = service();
  EXPECT_TRUE(may_recover(changed, summarize));
  changed.update.state = UpdateState::kUpdating;
  EXPECT_FALSE(may_recover(changed, summarize));
  changed = service();
  changed.spec.replicas = 2;
  EXPECT_FALSE(may_recover(changed, summarize));
  changed = service();
  changed.spec.labels.erase(kComposeProjectLabel);
  EXPECT_FALSE(may_recover(changed, summarize));
}

}  // namespace
}  // namespace shoal::manager
