#include "manager/store/refound.h"

#include "manager/store/store_fixture.h"

namespace shoal::manager {
namespace {

class StoreRefoundTest : public StoreTest {
 protected:
  StoreRefoundTest() {
    Node second = test_node("h4", Role::kManager);
    second.raft_id = 4;
    EXPECT_TRUE(run(CreateNode{second}).answer.ok());
    EXPECT_TRUE(run(network_op("shop")).answer.ok());
    web_ = attach("shop", "h4", "web");
    attach("shop", "h1", "gone");
    EXPECT_EQ(detach("gone"), "");
  }
  Refounding as(const std::string& name) {
    return {test_node(name), 77, *HostPort::parse("10.1.2.3:2377"), now_,
            store_.applied_index() + 1};
  }
  static Store loaded(const std::vector<Object>& objects, uint64_t index) {
    Store store;
    for (const Object& object : objects) store.load(object);
    const Status whole = store.finish_load(index);
    EXPECT_TRUE(whole.ok()) << whole.error().message;
    return store;
  }

  Endpoint web_;
};

TEST_F(StoreRefoundTest, OneManagerIsLeftAndEverythingElseStays) {
  const auto before = store_.objects();
  const auto objects = refounded(before, as("h1"));
  ASSERT_TRUE(objects.ok());
  EXPECT_EQ(objects->size(), before.size());
  const Store after = loaded(*objects, store_.applied_index() + 1);
  EXPECT_EQ(after.manager_count(), 1U);
  const Node* self = after.node(id_of<NodeId>("h1"));
  EXPECT_EQ(self->raft_id, 77U);
  EXPECT_EQ(self->addresses.control->str(), "10.1.2.3:2377");
  const Node* other = after.node(id_of<NodeId>("h4"));
  EXPECT_EQ(other->spec.role, Role::kWorker);
  EXPECT_EQ(other->raft_id, 0U);
  EXPECT_EQ(*after.endpoint(web_.id), web_);
  Cluster expected = *store_.cluster();
  expected.generation = 1;
  expected.next_vni = after.cluster()->next_vni;
  expected.version = store_.applied_index() + 1;
  EXPECT_EQ(*after.cluster(), expected);
  // The quarantine stays.
  const auto usage = [&](const Store& store) { return store.usage(web_.network_id, now_); };
  EXPECT_EQ(usage(after), usage(store_));
}

TEST_F(StoreRefoundTest, ANodeThatTheClusterDoesNotKnowJoinsAsTheManager) {
  const auto objects = refounded(store_.objects(), as("new"));
  ASSERT_TRUE(objects.ok());
  const Store after = loaded(*objects, 100);
  EXPECT_EQ(after.manager_count(), 1U);
  EXPECT_EQ(after.node(id_of<NodeId>("new"))->raft_id, 77U);
  EXPECT_EQ(after.nodes().size(), store_.nodes().size() + 1);
}

TEST_F(StoreRefoundTest, TheGenerationCountsUp) {
  const auto once = refounded(store_.objects(), as("h1"));
  const auto twice = refounded(*once, as("h4"));
  EXPECT_EQ(loaded(*twice, 100).cluster()->generation, 2U);
}

// The networks that drew are older than the cluster's record from now on.
TEST_F(StoreRefoundTest, TheSearchForAVniGoesOn) {
  run(network_op("last"));
  const Vni next = store_.cluster()->next_vni;
  EXPECT_EQ(next.value, store_.network(id_of<NetworkId>("last"))->vni.value + 1);
  const auto once = refounded(store_.objects(), as("h1"));
  ASSERT_TRUE(once.ok());
  Store after = loaded(*once, store_.applied_index() + 1);
  const Vni jumped = after.cluster()->next_vni;
  EXPECT_GE(jumped.value, next.value + 4096) << "the lost changes may have used the next ones";
  // What a backup of it, taken later, is founded on.
  Command removal;
  removal.proposed_at = now_;
  removal.operation = RemoveNetwork{id_of<NetworkId>("last")};
  ASSERT_TRUE(after.apply(after.applied_index() + 1, removal).answer.ok());
  const auto twice = refounded(after.objects(), as("h4"));
  ASSERT_TRUE(twice.ok());
  EXPECT_GE(loaded(*twice, 100).cluster()->next_vni.value, jumped.value + 4096);
}

TEST_F(StoreRefoundTest, NewAddressesAreFarFromThoseThatTheLostChangesAllocated) {
  run(network_op("unused"));
  const std::vector<Object> backup = store_.objects();
  std::set<Prefix> lost;
  for (const char* network : {"shop", "unused"}) {
    for (int i = 0; i < 40; ++i) {
      lost.insert(attach(network, "h1", network + std::to_string(i)).addresses.front());
    }
  }
  for (uint64_t generation = 1; generation < 100; generation += 7) {
    Refounding how = as("h1");
    how.min_generation = generation;
    store_ = loaded(*refounded(backup, how), how.index);
    for (const char* network : {"shop", "unused"}) {
      for (int i = 0; i < 40; ++i) {
        const Prefix address = attach(network, "h1", network + std::to_string(i)).addresses.front();
        EXPECT_FALSE(lost.contains(address)) << address.str();
      }
    }
  }
}

TEST_F(StoreRefoundTest, EveryNodeIsAwaitedAndPendingTasksAreDropped) {
  ServiceSpec spec;
  spec.name = "db";
  spec.task.image = "db:1";
  const auto db = id_of<ServiceId>("db");
  ASSERT_TRUE(run(CreateService{db, spec}).answer.ok());
  ChangeTasks tasks{.service = db, .revision = store_.service(db)->revision};
  tasks.create = {{id_of<TaskId>("placed"), 1, 0, id_of<NodeId>("h4")},
                  {id_of<TaskId>("pending"), 2, 0, NodeId(), "no suitable node"}};
  ASSERT_TRUE(run(tasks).answer.ok());
  ASSERT_EQ(store_.task_count(), 2U);
  Refounding how = as("new");
  how.now = WallTime{1};  // This host's clock is behind.
  const Store after = loaded(*refounded(store_.objects(), how), how.index);
  EXPECT_EQ(after.recovering_nodes().size(), after.nodes().size());
  for (const Node* node : after.nodes()) {
    EXPECT_EQ(node->recovery.awaited_since, store_.service(db)->created_at);
  }
  EXPECT_NE(after.task(id_of<TaskId>("placed")), nullptr);
  EXPECT_EQ(after.task(id_of<TaskId>("pending")), nullptr);
}

TEST_F(StoreRefoundTest, NothingToGoOnWith) {
  EXPECT_EQ(refounded({}, as("h1")).error().code, ErrorClass::kDataLoss);
}

}  // namespace
}  // namespace shoal::manager
