// Pending tasks cost nothing at rest, and each event that can help one has it tried again.
#include "manager/orchestrator/handover_fixture.h"

namespace shoal::manager {
namespace {

using testing::HasSubstr;

class WaitListTest : public HandoverTest {
 protected:
  // The orchestrator has no timer, and a later call plans no service.
  void expect_rest() {
    EXPECT_EQ(orchestrator_.next_deadline(), std::nullopt);
    now_ = now_ + std::chrono::hours(1);
    EXPECT_FALSE(plans_anything());
  }
  bool plans_anything() {
    const size_t before = summaries_;
    return !orchestrator_.take_proposals(now_).empty() || summaries_ != before;
  }
  void label(const std::string& node, const std::string& key) {
    UpdateNode op{.id = id_of<NodeId>(node)};
    op.spec = store_.node(op.id)->spec;
    op.spec->labels[key] = "yes";
    apply(op);
  }
  size_t pending() const { return count("r1 pending/running"); }
};

TEST_F(WaitListTest, TasksThatWaitForALabelCostNothingUntilANodeHasIt) {
  web_.task.networks.clear();
  web_.task.placement.constraints = {"node.labels.big==yes"};
  web_.replicas = 5000;
  start();
  ASSERT_EQ(pending(), 5000U);
  expect_rest();
  label("h1", "small");
  EXPECT_FALSE(plans_anything());
  label("h2", "big");
  propose();
  EXPECT_EQ(pending(), 0U);
}

TEST_F(WaitListTest, EveryPendingTaskNamesThePresentObstacles) {
  web_.task.placement.constraints = {"node.labels.big==yes"};
  web_.replicas = 100;
  start();
  set_availability("h1", Availability::kPause);
  propose();
  for (const Task* task : tasks()) ASSERT_THAT(task->status.message, HasSubstr("pause on 1 node"));
  expect_rest();
}

TEST_F(WaitListTest, ATaskStartsWhenAnotherServiceFreesItsPort) {
  ServiceSpec other = spec(3);
  other.name = "other";
  other.ports = web_.ports = {kHostPort};
  apply(CreateService{id_of<ServiceId>("other"), other});
  pass(2);
  start();
  ASSERT_EQ(pending(), 1U);
  expect_rest();
  apply(RemoveService{id_of<ServiceId>("other")});
  pass();
  EXPECT_EQ(pending(), 0U);
}

TEST_F(WaitListTest, ATaskGetsTheRoomOfARefusedProposal) {
  ServiceSpec other = spec(3);
  other.name = "other";
  other.ports = web_.ports = {kHostPort};
  apply(CreateService{id_of<ServiceId>("other"), other});
  ASSERT_EQ(orchestrator_.take_proposals(now_).size(), 1U);
  create(web_);
  propose();
  ASSERT_EQ(pending(), 1U);
  apply(RemoveService{id_of<ServiceId>("other")});
  orchestrator_.answered(id_of<ServiceId>("other"), false, now_);
  pass();
  EXPECT_EQ(pending(), 0U);
}

TEST_F(WaitListTest, ATaskStartsWhenAnAddressLeavesItsQuarantine) {
  CreateNetwork tiny = network_op("tiny");
  tiny.spec.subnets = {{prefix("10.9.0.0/29")}};
  apply(tiny);
  apply(attach_op("tiny", "h1", "box"));
  web_.task.networks = {{tiny.id}};
  web_.replicas = 20;
  start();
  const size_t waiting = pending();
  ASSERT_GT(waiting, kMinPendingWindow);
  expect_rest();
  apply(DetachEndpoint{id_of<EndpointId>("box"), {}});
  propose();
  ASSERT_EQ(orchestrator_.next_deadline(), now_ + kQuarantine);
  now_ = now_ + kQuarantine;
  pass();
  EXPECT_EQ(pending(), waiting - 1);
  expect_rest();
}

}  // namespace
}  // namespace shoal::manager
