#include "manager/recovery/baseline.h"

#include <gtest/gtest.h>

#include "manager/store/store_fixture.h"

namespace shoal::manager {
namespace {

using Changes = std::vector<std::string>;

class BaselineTest : public StoreTest {
 protected:
  BaselineTest() {
    must(UpdateNode{.id = id_of<NodeId>("h3"), .status = NodeStatus{NodeState::kReady, ""}});
    must(network_op("shop"));
    must(attach_op("shop", "h2", "web"));
    baseline_ = baseline_of(store_);
  }

  void must(Operation operation) {
    const Outcome outcome = run(std::move(operation));
    EXPECT_TRUE(outcome.answer.ok()) << outcome.answer.error().message;
  }
  Changes changes() const { return changes_beyond(baseline_, store_); }

  Baseline baseline_;
};

TEST_F(BaselineTest, ChangesByTheSystemDoNotCount) {
  must(UpdateNode{.id = id_of<NodeId>("h3"), .status = NodeStatus{NodeState::kDown, "gone"}});
  must(RotateGossipKey{{4, std::string(32, 'k')}});
  must(DetachEndpoint{id_of<EndpointId>("web"), {}});
  EXPECT_EQ(changes(), Changes());
  AttachEndpoint restarted = attach_op("shop", "h2", "web");
  restarted.id = id_of<EndpointId>("other");
  must(restarted);
  EXPECT_EQ(changes(), Changes());
}

TEST_F(BaselineTest, EachChangeByAUserIsNamed) {
  must(CreateFile{{.id = id_of<TaskFileId>("key"), .name = "key", .data = "value"}});
  must(attach_op("shop", "h2", "db"));
  must(UpdateNode{.id = id_of<NodeId>("h2"), .spec = NodeSpec{.labels = {{"ssd", "yes"}}}});
  must(RotateJoinToken{Role::kWorker, std::string(16, 'x')});
  must(RemoveNode{id_of<NodeId>("h3"), true});
  EXPECT_EQ(changes(), (Changes{"secret \"key\"", "endpoint \"db\"", "node \"h2\"",
                                "the join tokens", "the removal of 1 object"}));
}

TEST_F(BaselineTest, OnlyOptingOutOfEncryptionIsAUsersChange) {
  SetClusterSettings op;
  op.settings.encrypt_by_default = true;
  must(op);
  EXPECT_EQ(changes(), Changes());
  op.settings.encrypt_by_default = false;
  must(op);
  EXPECT_EQ(changes(), Changes{"the cluster's settings"});
}

TEST_F(BaselineTest, AChangeThatWasUndoneDoesNotCount) {
  must(network_op("brief"));
  EXPECT_EQ(changes(), Changes{"network \"brief\""});
  must(RemoveNetwork{id_of<NetworkId>("brief")});
  EXPECT_EQ(changes(), Changes());
}

TEST_F(BaselineTest, AnUncommittedChangeMayOrMayNotHaveReachedTheFormerManagers) {
  Store former;
  for (const Object& object : store_.objects()) former.load(object);
  ASSERT_TRUE(former.finish_load(store_.applied_index()).ok());
  must(network_op("late"));
  must(RemoveNode{id_of<NodeId>("h3"), true});
  baseline_ = either_of(baseline_, baseline_of(store_));
  EXPECT_EQ(changes(), Changes());
  EXPECT_EQ(changes_beyond(baseline_, former), Changes());
}

TEST_F(BaselineTest, AnAutomaticRollbackDoesNotCount) {
  ServiceSpec spec{.name = "app"};
  spec.task.image = "app:1";
  spec.update.on_failure = FailureAction::kRollback;
  must(CreateService{id_of<ServiceId>("app"), spec});
  EXPECT_EQ(changes(), Changes{"service \"app\""});
  const auto with_state = [this](UpdateState state, uint64_t spec_version) {
    Store out;
    for (Object object : store_.objects()) {
      if (auto* service = std::get_if<Service>(&object)) {
        service->update.state = state;
        service->spec_version = spec_version;
      }
      out.load(std::move(object));
    }
    EXPECT_TRUE(out.finish_load(store_.applied_index()).ok());
    return out;
  };
  const Baseline updating = baseline_of(with_state(UpdateState::kUpdating, 1));
  EXPECT_EQ(changes_beyond(updating, with_state(UpdateState::kCompleted, 1)), Changes());
  EXPECT_EQ(changes_beyond(updating, with_state(UpdateState::kRolledBack, 2)), Changes());
  EXPECT_EQ(changes_beyond(updating, with_state(UpdateState::kUpdating, 2)).size(), 1U);
}

}  // namespace
}  // namespace shoal::manager
