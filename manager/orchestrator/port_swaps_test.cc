// Services that take over each other's host-mode ports.
#include "manager/orchestrator/handover_fixture.h"

namespace shoal::manager {
namespace {

class PortSwapsTest : public HandoverTest {
 protected:
  // The services are named a, b and so on.
  void publish(const std::vector<uint16_t>& ports) {
    ServiceSpec each = web_;
    each.name = "a";
    for (const uint16_t port : ports) {
      each.ports = {{80, port, Protocol::kTcp, PublishMode::kHost}};
      const auto id = id_of<ServiceId>(each.name);
      if (const Service* before = store_.service(id)) {
        each.task.force = before->spec.task.force + 1;
        apply(UpdateService{id, 0, each, false});
      } else {
        apply(CreateService{id, each});
      }
      ++each.name[0];
    }
  }
  // Lets a minute pass, and returns the fewest tasks with which any service served.
  std::ptrdiff_t fewest_of_any() {
    const auto serves = [](const Task* task) {
      return is_wanted(*task) && is_serving(task->status);
    };
    std::ptrdiff_t fewest = 3;
    for (int second = 0; second < 60; ++second) {
      pass();
      EXPECT_EQ(find_missed_work(store_, orchestrator_, now_), "");
      for (const Service* each : store_.services()) {
        fewest = std::min(fewest, std::ranges::count_if(store_.tasks_of(each->id), serves));
      }
    }
    return fewest;
  }
  void begin(const std::vector<uint16_t>& before, const std::vector<uint16_t>& after) {
    if (web_.mode == ServiceMode::kReplicated) web_.replicas = 3;
    publish(before);
    pass(3);
    publish(after);
  }
  void expect_rotation(const std::vector<uint16_t>& before = {8080, 8081}) {
    std::vector<uint16_t> after = before;
    std::ranges::rotate(after, after.begin() + 1);
    begin(before, after);
    EXPECT_EQ(fewest_of_any(), 2);
    for (const Service* each : store_.services()) {
      EXPECT_EQ(each->update.state, UpdateState::kCompleted) << each->update.message;
    }
  }
};

TEST_F(PortSwapsTest, TwoServicesSwapOneTaskAtATime) { expect_rotation(); }

TEST_F(PortSwapsTest, ThreeServicesRotate) { expect_rotation({8080, 8081, 8082}); }

TEST_F(PortSwapsTest, GlobalServicesSwap) {
  web_.mode = ServiceMode::kGlobal;
  expect_rotation();
}

TEST_F(PortSwapsTest, StableSlotsSwap) {
  web_.labels[kStableLabel] = "true";
  expect_rotation();
}

TEST_F(PortSwapsTest, StartFirstFallsBack) {
  web_.update.order = UpdateOrder::kStartFirst;
  expect_rotation();
}

TEST_F(PortSwapsTest, APortThatAThirdServiceKeepsStopsNothing) {
  begin({8080, 8081, 8082}, {8081, 8082});
  EXPECT_EQ(fewest_of_any(), 3);
}

TEST_F(PortSwapsTest, AMistypedConstraintStopsNothing) {
  begin({8080, 8081}, {8081, 8080});
  web_.task.placement.constraints = {"node.hostname==typo"};
  publish({8081});
  EXPECT_EQ(fewest_of_any(), 3);
}

}  // namespace
}  // namespace shoal::manager
