// Services and tasks in the store: their addresses, ports and revisions.
#include <algorithm>
#include <set>

#include "manager/store/store_fixture.h"
#include "model/cluster_version.h"
#include "model/container/project.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {
namespace {

using testing::HasSubstr;

class ServiceTest : public StoreTest {
 protected:
  ServiceTest() {
    run(network_op("shop"));
    run(network_op("back"));
  }

  static ServiceSpec spec(const std::string& name, std::vector<std::string> networks = {"shop"}) {
    ServiceSpec spec;
    spec.name = name;
    spec.task.image = "web:1";
    for (const std::string& network : networks) {
      spec.task.networks.push_back({id_of<NetworkId>(network), {name + "-alias"}, {}});
    }
    return spec;
  }
  Service create(const ServiceSpec& spec) {
    return std::get<Service>(*run(CreateService{id_of<ServiceId>(spec.name), spec}).answer);
  }
  std::string update(const ServiceSpec& spec) {
    return refusal(UpdateService{id_of<ServiceId>(spec.name), 0, spec, false});
  }
  const Service& service(const std::string& name) const { return **store_.find_service(name); }
  // On h2, slots from 1.
  void place(const std::string& name, const std::vector<std::string>& tasks,
             const std::string& node = "h2") {
    ChangeTasks change;
    change.service = id_of<ServiceId>(name);
    change.revision = service(name).revision;
    for (const std::string& task : tasks) {
      const auto slot = static_cast<uint32_t>(change.create.size() + 1);
      change.create.push_back({id_of<TaskId>(task), slot, 0, id_of<NodeId>(node), ""});
    }
    EXPECT_TRUE(run(std::move(change)).answer.ok());
  }
  void report(const std::string& task, TaskState state, const std::string& node = "h2") {
    TaskStatus status;
    status.state = state;
    status.at = now_;
    run(ReportTasks{id_of<NodeId>(node), {{id_of<TaskId>(task), status}}});
  }
  const Task* task(const std::string& name) const { return store_.task(id_of<TaskId>(name)); }
};

TEST_F(ServiceTest, AServiceHasAnAddressOnEachNetworkAndIsFound) {
  const Service web = create(spec("web", {"shop", "back"}));
  const auto vips = store_.vips_of(web.id);
  ASSERT_EQ(vips.size(), 2U);
  for (const Endpoint* vip : vips) {
    EXPECT_TRUE(vip->is_vip());
    EXPECT_EQ(vip->spec.name, "web");
    EXPECT_FALSE(vip->addresses.empty());
  }
  EXPECT_EQ(*store_.find_service("web"), store_.service(web.id));
  EXPECT_THAT(refusal(CreateService{id_of<ServiceId>("other"), spec("web")}),
              HasSubstr("already exists"));
  EXPECT_THAT(refusal(attach_op("shop", "h1", "web")), HasSubstr("(service)"));
  EXPECT_THAT(refusal(RemoveNetwork{id_of<NetworkId>("shop")}), HasSubstr("in use"));
  EXPECT_EQ(refusal(RemoveService{web.id}), "");
  EXPECT_TRUE(store_.vips_of(web.id).empty());
  EXPECT_EQ(refusal(RemoveNetwork{id_of<NetworkId>("shop")}), "");
}

TEST_F(ServiceTest, AStackReservesTheAliasesOfItsRemovedServices) {
  const auto member = [](const std::string& name, const char* stack, const char* network = "shop") {
    ServiceSpec out = spec(name, {network});
    out.labels[kStackLabel] = stack;
    return out;
  };
  const auto reserved = [this](const char* name) {
    return parse_service_labels(service(name).spec).reserved_names;
  };
  const Service app = create(member("app", "test"));
  create(member("apart", "test", "back"));
  create(member("other", "live"));
  EXPECT_EQ(refusal(RemoveService{create(member("early", "test")).id}), "");
  EXPECT_TRUE(reserved("app").empty()) << "older managers must apply the same change";
  for (const char* name : {"h1", "h2", "h3"}) {
    NodeDescription description = store_.node(id_of<NodeId>(name))->description;
    description.state_version = std::to_underlying(ClusterVersion::k0_7);
    EXPECT_EQ(refusal(UpdateNode{.id = id_of<NodeId>(name), .description = description}), "");
  }
  EXPECT_EQ(refusal(RaiseClusterVersion{std::to_underlying(ClusterVersion::k0_7)}), "");

  EXPECT_EQ(refusal(RemoveService{create(member("db", "test")).id}), "");
  EXPECT_EQ(refusal(RemoveService{create(member("pruned", "test")).id, false, true}), "");
  EXPECT_EQ(reserved("app"), std::vector<std::string>{"db-alias"});
  EXPECT_EQ(service("app").spec_version, app.spec_version);
  EXPECT_EQ(service("app").revision, app.revision);
  EXPECT_TRUE(reserved("apart").empty());
  EXPECT_TRUE(reserved("other").empty());
  EXPECT_EQ(update(member("app", "test")), "");
  EXPECT_TRUE(reserved("app").empty());
}

TEST_F(ServiceTest, TheSameRequestTwiceMakesOneService) {
  const Service first = create(spec("web"));
  const Service again = create(spec("web"));
  EXPECT_EQ(first, again);
  EXPECT_EQ(store_.services().size(), 1U);
}

TEST_F(ServiceTest, PortsAreDrawnKeptAndRefused) {
  ServiceSpec web = spec("web");
  web.ports = {{80, 0, Protocol::kTcp, PublishMode::kIngress, {}},
               {81, 8080, Protocol::kTcp, PublishMode::kIngress, {}}};
  const Service made = create(web);
  EXPECT_EQ(made.ports[0].published, 30000);
  EXPECT_EQ(made.ports[1].published, 8080);

  ServiceSpec other = spec("other");
  other.ports = {{80, 8080, Protocol::kTcp, PublishMode::kIngress, {}}};
  EXPECT_THAT(refusal(CreateService{id_of<ServiceId>("other"), other}),
              HasSubstr("port 8080/tcp is already in use by service \"web\""));
  other.ports[0].protocol = Protocol::kUdp;
  EXPECT_EQ(refusal(CreateService{id_of<ServiceId>("other"), other}), "");

  web.ports.pop_back();
  web.ports.push_back({90, 0, Protocol::kTcp, PublishMode::kIngress, {}});
  EXPECT_EQ(update(web), "");
  EXPECT_EQ(service("web").ports[0].published, 30000) << "what was drawn is kept";
  EXPECT_EQ(service("web").ports[1].published, 30001);
  EXPECT_EQ(refusal(RemoveService{id_of<ServiceId>("web")}), "");
  other.name = "third";
  other.ports = {{80, 0, Protocol::kTcp, PublishMode::kIngress, {}}};
  EXPECT_EQ(create(other).ports[0].published, 30000) << "and given back";
}

TEST_F(ServiceTest, AllocatedPortsSkipUsedNumbersAndKeepTheirOrder) {
  const auto published = [this] {
    std::vector<uint16_t> out;
    for (const ServicePort& port : service("web").ports) out.push_back(port.published);
    return out;
  };
  ServiceSpec web = spec("web");
  web.ports = {{80, 0, Protocol::kTcp, PublishMode::kIngress, {}},
               {80, 0, Protocol::kUdp, PublishMode::kIngress, {}},
               {81, 0, Protocol::kTcp, PublishMode::kIngress, {}},
               {82, 30001, Protocol::kTcp, PublishMode::kIngress, {}}};
  create(web);
  EXPECT_THAT(published(), testing::ElementsAre(30000, 30000, 30002, 30001));
  web.ports[3].published = 30000;
  EXPECT_EQ(update(web), "");
  EXPECT_THAT(published(), testing::ElementsAre(30003, 30000, 30002, 30000));
}

TEST_F(ServiceTest, PortsOfHostsAreSharedWithOthersOfHostsOnly) {
  ServiceSpec web = spec("web");
  web.ports = {{80, 80, Protocol::kTcp, PublishMode::kHost, {}}};
  create(web);
  ServiceSpec other = web;
  other.name = "other";
  EXPECT_EQ(refusal(CreateService{id_of<ServiceId>("other"), other}), "");
  other.name = "third";
  other.ports[0].mode = PublishMode::kIngress;
  EXPECT_THAT(refusal(CreateService{id_of<ServiceId>("third"), other}), HasSubstr("in use"));
}

TEST_F(ServiceTest, RevisionsAreNumberedAndTakenUpAgain) {
  ServiceSpec web = spec("web");
  create(web);
  place("web", {"a"});
  web.replicas = 5;
  EXPECT_EQ(update(web), "");
  EXPECT_EQ(service("web").revision, 1U) << "its tasks are the same";
  EXPECT_EQ(service("web").update.state, UpdateState::kNone);

  web.task.image = "web:2";
  EXPECT_EQ(update(web), "");
  EXPECT_EQ(service("web").revision, 2U);
  EXPECT_EQ(service("web").task_of(1)->image, "web:1");
  EXPECT_EQ(service("web").update.state, UpdateState::kUpdating);

  EXPECT_EQ(refusal(UpdateService{id_of<ServiceId>("web"), 0, {}, true}), "");
  EXPECT_EQ(service("web").revision, 1U);
  EXPECT_EQ(service("web").spec.task.image, "web:1");
  EXPECT_EQ(service("web").spec.replicas, 5U);
}

TEST_F(ServiceTest, AnUpdateFromAnOldSpecIsRefused) {
  const Service made = create(spec("web"));
  ServiceSpec web = spec("web");
  web.replicas = 2;
  EXPECT_EQ(refusal(UpdateService{made.id, made.spec_version, web, false}), "");
  web.replicas = 3;
  EXPECT_THAT(refusal(UpdateService{made.id, made.spec_version, web, false}),
              HasSubstr("update out of sequence"));
  web.mode = ServiceMode::kGlobal;
  EXPECT_THAT(update(web), HasSubstr("mode"));
}

TEST_F(ServiceTest, ATaskHasItsAddressesWithItsPlace) {
  create(spec("web", {"shop", "back"}));
  place("web", {"a", "b"});
  ASSERT_NE(task("a"), nullptr);
  EXPECT_EQ(task("a")->status.state, TaskState::kAssigned);
  const auto endpoints = store_.endpoints_of_task(id_of<TaskId>("a"));
  ASSERT_EQ(endpoints.size(), 2U);
  EXPECT_EQ(endpoints[0]->spec.name, "web.1." + id_of<TaskId>("a").str());
  EXPECT_TRUE(endpoints[0]->spec.aliases.empty()) << "they lead to the service, not to one task";
  EXPECT_EQ(store_.tasks_of_node(id_of<NodeId>("h2")).size(), 2U);
  EXPECT_EQ(store_.endpoints_of_node(id_of<NodeId>("h2")).size(), 4U);

  report("a", TaskState::kRunning);
  report("a", TaskState::kPreparing);
  EXPECT_EQ(task("a")->status.state, TaskState::kRunning) << "a task never goes back";
  report("a", TaskState::kFailed, "h3");
  EXPECT_EQ(task("a")->status.state, TaskState::kRunning) << "only its node speaks for it";
  report("a", TaskState::kFailed);
  EXPECT_TRUE(store_.endpoints_of_task(id_of<TaskId>("a")).empty()) << "what is over has none";
  EXPECT_EQ(store_.endpoints_of_task(id_of<TaskId>("b")).size(), 2U);
}

// A task's endpoint cannot be detached, so that would be no remedy.
TEST_F(ServiceTest, ANetworkWithRunningTasksNamesTheirService) {
  create(spec("web", {"shop"}));
  place("web", {"a", "b"});
  EXPECT_EQ(refusal(RemoveNetwork{id_of<NetworkId>("shop")}),
            "conflict: network \"shop\" is in use by service \"web\": remove the service first");
}

TEST_F(ServiceTest, ATaskWithoutAnAddressWaitsAndSaysWhy) {
  CreateNetwork small = network_op("small");
  small.spec.subnets.push_back({prefix("172.30.0.0/29"), {}, {}, {}, {}});
  ASSERT_TRUE(run(small).answer.ok());
  create(spec("web", {"shop", "small"}));  // .2; then 4 are left
  place("web", {"a", "b", "c", "d", "e"});
  size_t running = 0;
  for (const Task* one : store_.tasks_of(id_of<ServiceId>("web"))) {
    if (one->status.state == TaskState::kAssigned) {
      ++running;
      continue;
    }
    EXPECT_EQ(one->status.state, TaskState::kPending);
    EXPECT_THAT(one->status.message, HasSubstr("small"));
    EXPECT_TRUE(store_.endpoints_of_task(one->id).empty()) << "nothing is left of the attempt";
  }
  EXPECT_EQ(running, 4U);
  EXPECT_EQ(store_.usage(id_of<NetworkId>("shop"), now_)[0].used, 5U);
}

TEST_F(ServiceTest, WhatIsPlannedForAnotherRevisionIsRefused) {
  create(spec("web"));
  ChangeTasks change;
  change.service = id_of<ServiceId>("web");
  change.revision = 7;
  change.create.push_back({id_of<TaskId>("a"), 1, 0, id_of<NodeId>("h2"), ""});
  EXPECT_THAT(refusal(change), HasSubstr("revision 1"));
}

TEST_F(ServiceTest, TasksOutliveTheirServiceUntilTheyAreOver) {
  create(spec("web"));
  place("web", {"a", "b"});
  report("b", TaskState::kFailed);
  run(RemoveService{id_of<ServiceId>("web")});
  EXPECT_EQ(task("b"), nullptr);
  ASSERT_NE(task("a"), nullptr);
  EXPECT_EQ(task("a")->desired, TaskState::kRemove);
  report("a", TaskState::kShutdown);
  ChangeTasks forget;
  forget.service = id_of<ServiceId>("web");
  forget.forget = {id_of<TaskId>("a")};
  EXPECT_EQ(refusal(forget), "");
  EXPECT_EQ(store_.task_count(), 0U);
  EXPECT_EQ(store_.endpoint_count(), 0U);
}

TEST_F(ServiceTest, TasksOfARemovedNodeAreOrphaned) {
  create(spec("web"));
  place("web", {"a"}, "h3");
  EXPECT_EQ(refusal(RemoveNode{id_of<NodeId>("h3"), true}), "");
  EXPECT_EQ(task("a")->status.state, TaskState::kOrphaned);
  EXPECT_TRUE(store_.endpoints_of_task(id_of<TaskId>("a")).empty());
}

TEST_F(ServiceTest, ALoadedStoreGoesOnIdentically) {
  ServiceSpec web = spec("web", {"shop", "back"});
  web.ports = {{80, 0, Protocol::kTcp, PublishMode::kIngress, {}}};
  create(web);
  place("web", {"a", "b"});
  web.task.image = "web:2";
  update(web);
  Store copy;
  for (Object& object : store_.objects()) copy.load(std::move(object));
  ASSERT_TRUE(copy.finish_load(store_.applied_index()).ok());
  EXPECT_TRUE(copy.objects() == store_.objects());
  const Command next{now_, 99, RemoveService{id_of<ServiceId>("web")}};
  const uint64_t index = store_.applied_index() + 1;
  EXPECT_TRUE(copy.apply(index, next).changes == store_.apply(index, next).changes);
}

}  // namespace
}  // namespace shoal::manager
