// Networks that are removed while their tasks stop, and the updates that depend on a version.
#include "manager/control/commands.h"
#include "manager/control/files.h"
#include "manager/control/queries.h"
#include "manager/store/store_fixture.h"

namespace shoal::manager::control {
namespace {

using testing::HasSubstr;

class Version9Test : public StoreTest {
 protected:
  Draw draw() { return {now_, rng_}; }
  // Returns "" or the error's class and message.
  std::string outcome(const Result<Command>& command) {
    if (command) return refusal(command->operation);
    return std::string(to_string(command.error().code)) + ": " + command.error().message;
  }
  std::string create(const std::string& name, const char* subnet = nullptr) {
    NetworkSpec spec;
    spec.name = name;
    spec.attachable = true;
    if (subnet != nullptr) spec.subnets.push_back({.subnet = prefix(subnet)});
    return outcome(create_network(store_, spec, {}, draw()));
  }
  std::string remove(const std::string& name) {
    return outcome(remove_network(store_, name, draw()));
  }

  // Creates the network "shop" and the service "web", which has one task on h2.
  Network start_shop() {
    EXPECT_EQ(create("shop", "10.9.0.0/24"), "");
    Network shop = **store_.find_network("shop");
    ServiceSpec spec;
    spec.name = "web";
    spec.task.image = "web:1";
    spec.task.networks.push_back({shop.id, {}, {}});
    EXPECT_EQ(refusal(CreateService{web_, spec}), "");
    ChangeTasks change;
    change.service = web_;
    change.revision = store_.service(web_)->revision;
    change.create.push_back({task_, 1, 0, worker_, ""});
    EXPECT_EQ(refusal(change), "");
    return shop;
  }
  Network retire_shop() {
    Network shop = start_shop();
    EXPECT_EQ(refusal(RemoveService{web_}), "");
    EXPECT_EQ(remove("shop"), "");
    return shop;
  }
  void end_task() {
    TaskStatus status;
    status.state = TaskState::kShutdown;
    EXPECT_EQ(refusal(ReportTasks{worker_, {{task_, status}}}), "");
  }
  void reload() {
    Store loaded;
    for (const Object& object : store_.objects()) loaded.load(object);
    ASSERT_TRUE(loaded.finish_load(store_.applied_index()).ok());
    EXPECT_TRUE(loaded.objects() == store_.objects());
    store_ = std::move(loaded);
  }

  const ServiceId web_ = id_of<ServiceId>("web");
  const TaskId task_ = id_of<TaskId>("t");
  const NodeId worker_ = id_of<NodeId>("h2");
  SeededRng rng_{1};
};

TEST_F(Version9Test, ARetiredNetworkFreesItsNameButNotItsSubnetOrVni) {
  const Network shop = retire_shop();
  EXPECT_TRUE(list_networks(store_).empty());
  for (const std::string& text : {std::string("shop"), shop.id.str(), "removed-" + shop.id.str()}) {
    EXPECT_THAT(remove(text), HasSubstr("not_found"));
  }
  EXPECT_THAT(refusal(AttachEndpoint{id_of<EndpointId>("e"), shop.id, worker_, {"late", {}, {}}}),
              HasSubstr("not_found"));
  EXPECT_THAT(create("shop", "10.9.0.0/16"), HasSubstr("unavailable: the subnet or VNI"));
  EXPECT_EQ(create("shop"), "");
  EXPECT_NE((*store_.find_network("shop"))->vni, shop.vni);

  reload();
  end_task();
  EXPECT_EQ(store_.network(shop.id), nullptr);
  EXPECT_EQ(list_networks(store_).size(), 1U);
  EXPECT_EQ(create("other", "10.9.0.0/24"), "");
  reload();
}

TEST_F(Version9Test, RetiringAnOlderNetworkKeepsTheNextVni) {
  start_shop();
  EXPECT_EQ(create("newer"), "");
  const Vni next = store_.cluster()->next_vni;
  EXPECT_EQ(refusal(RemoveService{web_}), "");
  EXPECT_EQ(remove("shop"), "");
  reload();
  EXPECT_EQ(store_.cluster()->next_vni, next);
}

TEST_F(Version9Test, ANodeThatIsDownHoldsTheSubnetUntilItIsRemoved) {
  const Network shop = retire_shop();
  EXPECT_EQ(refusal(UpdateNode{.id = worker_, .status = NodeStatus{NodeState::kDown, "", {}}}), "");
  EXPECT_THAT(create("shop", "10.9.0.0/24"), HasSubstr("on node h2, which is down"));
  EXPECT_EQ(refusal(RemoveNode{worker_}), "");
  EXPECT_EQ(store_.network(shop.id), nullptr);
  reload();
}

TEST_F(Version9Test, OtherUsersStillPreventTheRemoval) {
  const Network shop = start_shop();
  EXPECT_THAT(remove("shop"), HasSubstr("in use"));
  EXPECT_EQ(refusal(RemoveService{web_}), "");
  EXPECT_EQ(refusal(AttachEndpoint{id_of<EndpointId>("box"), shop.id, worker_, {"box", {}, {}}}),
            "");
  EXPECT_THAT(remove("shop"), HasSubstr("in use by box"));
  EXPECT_EQ(detach("box"), "");
  EXPECT_EQ(remove("shop"), "");
}

TEST_F(Version9Test, OnlyTheLabelsOfASecretChange) {
  TaskFile file{.id = id_of<TaskFileId>("key"), .name = "key", .data = "one"};
  EXPECT_EQ(refusal(CreateFile{file}), "");
  file.version = store_.file(file.id)->version;
  EXPECT_FALSE(update_file(store_, "key", file, draw())->has_value());

  TaskFile other = file;
  other.data = "two";
  EXPECT_THAT(update_file(store_, "key", other, draw()).error().message,
              HasSubstr("only updates to Labels"));
  other.data.clear();
  other.name = "lock";
  EXPECT_FALSE(update_file(store_, "key", other, draw()).ok());

  file.labels = {{"a", "b"}};
  const Operation change = update_file(store_, "key", file, draw())->value_or(Command()).operation;
  EXPECT_EQ(refusal(change), "");
  EXPECT_EQ(store_.file(file.id)->labels, file.labels);
  EXPECT_EQ(store_.file(file.id)->data, "one");
  EXPECT_EQ(store_.file_bytes(), 3U);
  EXPECT_THAT(refusal(change), HasSubstr("update out of sequence"));
}

TEST_F(Version9Test, OfTwoUpdatesFromOneVersionOnlyTheFirstApplies) {
  const NodeChange change{.name = "second", .version = store_.node(worker_)->version};
  const Result<Command> node = update_node(store_, "h2", worker_, change, draw());
  EXPECT_EQ(outcome(node), "");
  EXPECT_THAT(outcome(node), HasSubstr("update out of sequence"));

  SetClusterSettings settings{.expected_version = store_.cluster()->version};
  settings.settings.task_history = 1001;
  EXPECT_THAT(refusal(settings), HasSubstr("expected 0 to 1000"));
  settings.settings.task_history = 2;
  EXPECT_EQ(refusal(settings), "");
  EXPECT_THAT(refusal(settings), HasSubstr("update out of sequence"));
}

}  // namespace
}  // namespace shoal::manager::control
