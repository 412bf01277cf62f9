#include "manager/control/services.h"

#include "manager/store/store_fixture.h"
#include "model/ingress.h"

namespace shoal::manager::control {
namespace {

using testing::HasSubstr;

class ServicesTest : public StoreTest {
 protected:
  ServicesTest() { EXPECT_TRUE(run(network_op("shop")).answer.ok()); }

  Draw draw() { return {now_, rng_}; }
  Outcome accept(const Result<Command>& command) {
    EXPECT_TRUE(command.ok()) << (command.ok() ? "" : command.error().message);
    return store_.apply(store_.applied_index() + 1, *command);
  }
  ServiceSpec spec(const std::string& name) {
    ServiceSpec spec;
    spec.name = name;
    spec.task.image = "busybox";
    spec.task.networks.push_back({*service_network(store_, "shop"), {}, {}});
    return spec;
  }
  static ServicePort port(uint16_t published, PublishMode mode = PublishMode::kIngress) {
    return {80, published, Protocol::kTcp, mode, {}};
  }
  static Request request(const std::string& name, uint64_t since = 0) {
    return {id_of<ServiceId>(name).str(), since};
  }
  Service create(const ServiceSpec& spec) {
    return std::get<Service>(
        *accept(create_service_once(store_, request(spec.name), spec, draw())).answer);
  }
  // Its tasks by slot, on a node each, running.
  void start(const Service& service, std::vector<std::string> nodes) {
    ChangeTasks change{service.id, store_.service(service.id)->revision, {}, {}, {}, {}, {}};
    uint32_t slot = 0;
    std::vector<ReportTasks> reports;
    for (const std::string& node : nodes) {
      const TaskId id = id_of<TaskId>(service.spec.name + std::to_string(++slot) +
                                      std::to_string(change.revision));
      change.create.push_back({id, service.is_global() ? 0 : slot, 0, id_of<NodeId>(node), ""});
      reports.push_back(
          {id_of<NodeId>(node), {{id, {TaskState::kRunning, now_, now_, "", 0, ""}}}});
    }
    EXPECT_TRUE(run(change).answer.ok());
    for (const ReportTasks& report : reports) EXPECT_TRUE(run(report).answer.ok());
  }
  std::string refused(const ServiceSpec& spec) {
    const auto command = create_service_once(store_, request("refused"), spec, draw());
    return command ? "" : command.error().message;
  }
  SeededRng rng_{1};
};

TEST_F(ServicesTest, ARequestMakesItOnceAndGivesItItsId) {
  const uint64_t since = store_.applied_index();
  const Service made = create(spec("web"));
  EXPECT_EQ(made.id, id_of<ServiceId>("web"));
  const auto again =
      accept(create_service_once(store_, request("web", since), spec("web"), draw()));
  EXPECT_EQ(std::get<Service>(*again.answer).version, made.version);
  // Removed by somebody since: it is not made anew.
  accept(remove_service_once(store_, request("rm"), "web", draw()));
  const auto late = accept(create_service_once(store_, request("web", since), spec("web"), draw()));
  EXPECT_EQ(std::get<Service>(*late.answer).id, made.id);
  EXPECT_TRUE(store_.services().empty());
}

TEST_F(ServicesTest, ARequestRemovesItOnce) {
  create(spec("web"));
  const uint64_t since = store_.applied_index();
  accept(remove_service_once(store_, request("rm"), "web", draw()));
  ServiceSpec other = spec("web");
  accept(create_service_once(store_, request("second"), other, draw()));
  accept(remove_service_once(store_, request("rm", since), "web", draw()));
  EXPECT_EQ(store_.services().size(), 1U);
  EXPECT_EQ((*store_.handled(request("rm").id, 0))->network.str(), id_of<ServiceId>("web").str());
}

TEST_F(ServicesTest, WithoutANameItIsCalledByItsId) {
  accept(create_service_once(store_, request("abcdefghijklmno"), spec(""), draw()));
  EXPECT_EQ(store_.services().front()->spec.name, "abcdefghijkl");
}

TEST_F(ServicesTest, AnUpdateIsMadeOfWhatIsThere) {
  const Service made = create(spec("web"));
  ServiceSpec more = made.spec;
  more.replicas = 3;
  const uint64_t since = store_.applied_index();
  const ServiceChange change{"web", made.spec_version, more};
  accept(update_service_once(store_, request("up"), change, draw()));
  EXPECT_EQ(store_.service(made.id)->spec.replicas, 3U);
  // The same request again is answered, another one from the old state refused.
  const auto again = accept(update_service_once(store_, request("up", since), change, draw()));
  EXPECT_EQ(std::get<Service>(*again.answer).spec.replicas, 3U);
  EXPECT_EQ(update_service_once(store_, request("other"), change, draw()).error().code,
            ErrorClass::kConflict);
  accept(update_service_once(store_, request("back"), {"web", 0, {}}, draw()));
  EXPECT_EQ(store_.service(made.id)->spec.replicas, 1U);
}

TEST_F(ServicesTest, ARollbackIsMadeOnceHoweverOftenItIsTried) {
  const Service made = create(spec("web"));
  start(made, {"h2"});
  ServiceSpec newer = made.spec;
  newer.task.image = "nginx";
  accept(update_service_once(store_, request("up"), {"web", 0, newer}, draw()));
  const uint64_t since = store_.applied_index();
  const uint64_t version = store_.service(made.id)->spec_version;
  accept(update_service_once(store_, request("back"), {"web", version, {}}, draw()));
  accept(update_service_once(store_, request("back", since), {"web", version, {}}, draw()));
  EXPECT_EQ(store_.service(made.id)->spec.task.image, "busybox");
  EXPECT_EQ(store_.service(made.id)->update.state, UpdateState::kRollingBack);
}

TEST_F(ServicesTest, WhatCanNeverRunIsRefusedAtOnce) {
  ServiceSpec bad = spec("web");
  bad.task.placement.constraints = {"node.colour==red"};
  EXPECT_THAT(refused(bad), HasSubstr("node.labels.NAME"));
  bad = spec("web");
  bad.task.placement.spread = {"zone"};
  EXPECT_THAT(refused(bad), HasSubstr("node.labels.NAME"));
  bad = spec("web");
  bad.mode = ServiceMode::kGlobal;
  bad.task.placement.most_per_node = 2;
  EXPECT_THAT(refused(bad), HasSubstr("--replicas-max-per-node"));
  bad = spec("web");
  bad.most_concurrent = 2;
  EXPECT_THAT(refused(bad), HasSubstr("--max-concurrent"));
  bad = spec("web");
  bad.task.reserved.memory = 1000;
  EXPECT_THAT(refused(bad), HasSubstr("4 MiB"));
  bad = spec("web");
  bad.replicas = 4'000'000'000;
  EXPECT_THAT(refused(bad), HasSubstr("100000 replicas"));
  bad = spec("web");
  bad.task.restart.delay = Duration::max();
  EXPECT_THAT(refused(bad), HasSubstr("restart delay"));
  bad = spec("web");
  bad.task.networks[0].aliases = {"not a name"};
  EXPECT_THAT(refused(bad), HasSubstr("alias"));
  bad = spec("web");
  bad.ports = {{80, 8080, Protocol::kTcp, PublishMode::kHost, {}, true}};
  EXPECT_THAT(refused(bad), HasSubstr("remove traffic=local"));
  bad = spec("web");
  bad.client_affinity = true;
  bad.endpoint_mode = EndpointMode::kDnsRoundRobin;
  EXPECT_THAT(refused(bad), HasSubstr("remove client affinity"));
  EXPECT_THAT(service_network(store_, "back").error().message, HasSubstr("network create"));
}

TEST_F(ServicesTest, TheIngressNetworkGoesWhenNothingIsPublishedByIt) {
  accept(create_ingress(store_, draw()));
  const Network& ingress = *store_.ingress();
  EXPECT_EQ(ingress.spec.name, "ingress");
  EXPECT_EQ(ingress.subnets.size(), 2U) << "IPv4 and IPv6";
  ServiceSpec web = spec("web");
  web.ports = {port(8080)};
  const Service made = create(web);
  AttachEndpoint own{id_of<EndpointId>("own"), ingress.id, id_of<NodeId>("h1"), {}};
  own.spec.name = ingress_endpoint_name(own.node_id);
  ASSERT_TRUE(run(own).answer.ok());
  EXPECT_THAT(remove_network(store_, "ingress", draw()).error().message,
              HasSubstr("service \"web\", which publishes port 8080"));

  start(made, {"h2"});
  accept(remove_service_once(store_, request("rm"), "web", draw()));
  EXPECT_THAT(remove_network(store_, "ingress", draw()).error().message, HasSubstr("web.1."))
      << "a task that has not stopped yet";
  const Task& task = *store_.tasks_of(made.id).front();
  EXPECT_TRUE(
      run(ReportTasks{task.node_id, {{task.id, {TaskState::kShutdown, now_, {}, "", 0, ""}}}})
          .answer.ok());
  accept(remove_network(store_, "ingress", draw()));
  EXPECT_EQ(store_.ingress(), nullptr);
  EXPECT_TRUE(store_.endpoints().empty());
  accept(create_ingress(store_, draw()));
}

TEST_F(ServicesTest, AViewSaysHowFarItIs) {
  ServiceSpec web = spec("web");
  web.replicas = 3;
  web.ports = {port(8080, PublishMode::kHost)};
  const Service made = create(web);
  start(made, {"h1", "h2"});
  ServiceView view = *inspect_service(store_, "web");
  EXPECT_EQ(view.wanted, 3U);
  EXPECT_EQ(view.running, 2U);
  EXPECT_EQ(view.current, 2U);
  web.task.image = "nginx";
  accept(update_service_once(store_, request("up"), {"web", 0, web}, draw()));
  view = *inspect_service(store_, "web");
  EXPECT_EQ(view.running, 2U);
  EXPECT_EQ(view.current, 0U);
  EXPECT_TRUE(list_services(store_).front().service.former.empty());

  const auto tasks = *list_tasks(store_, "web", "h2", {});
  ASSERT_EQ(tasks.size(), 1U);
  EXPECT_EQ(tasks[0].service, "web");
  EXPECT_EQ(tasks[0].node, "h2");
  EXPECT_EQ(tasks[0].image, "busybox") << "what it runs, not what is wanted by now";
  EXPECT_EQ(tasks[0].ports, web.ports);
  EXPECT_EQ(list_tasks(store_, "", "", {})->size(), 2U);
  EXPECT_EQ(list_tasks(store_, "", "self", id_of<NodeId>("h1"))->size(), 1U);
  EXPECT_EQ(list_tasks(store_, "api", "", {}).error().code, ErrorClass::kNotFound);
}

TEST_F(ServicesTest, AGlobalServiceIsWantedWhereItMayBe) {
  ServiceSpec agent = spec("agent");
  agent.mode = ServiceMode::kGlobal;
  agent.task.placement.constraints = {"node.hostname!=h3"};
  const Service made = create(agent);
  EXPECT_EQ(inspect_service(store_, "agent")->wanted, 2U);
  start(made, {"h2"});
  UpdateNode pause{id_of<NodeId>("h2"), store_.node(id_of<NodeId>("h2"))->spec, {}, {}, {}, {}, {}};
  pause.spec->availability = Availability::kPause;
  ASSERT_TRUE(run(pause).answer.ok());
  EXPECT_EQ(inspect_service(store_, "agent")->wanted, 2U) << "it stays on a node that is paused";
  EXPECT_EQ(inspect_service(store_, "agent")->running, 1U);
}

TEST_F(ServicesTest, PortsThatTheClusterCannotCarryAreRefusedBeforeTheProposal) {
  const auto wide = [&](const std::string& name, uint16_t count, PublishMode mode) {
    ServiceSpec out = spec(name);
    for (uint16_t number = 1; number <= count; ++number) out.ports.push_back(port(number, mode));
    return out;
  };
  ServiceSpec sticky = wide("sticky", 1025, PublishMode::kIngress);
  sticky.client_affinity = true;
  EXPECT_THAT(refused(sticky), HasSubstr("at most 1024 ingress ports, but this one has 1025"));
  EXPECT_EQ(refused(wide("web", 8193, PublishMode::kIngress)), "");
  EXPECT_EQ(refused(wide("web", 4097, PublishMode::kHost)), "");
  for (int i = 0; i < 16; ++i) create(wide("s" + std::to_string(i), 4096, PublishMode::kHost));
  EXPECT_THAT(refused(wide("web", 1, PublishMode::kHost)), HasSubstr("the total to 65537"));
  ServiceChange change;
  change.service = "s0";
  change.spec = wide("s0", 4095, PublishMode::kHost);
  accept(update_service_once(store_, request("shrink"), change, draw()));
  create(wide("web", 1, PublishMode::kHost));
  change.spec.reset();
  EXPECT_FALSE(update_service_once(store_, request("rollback"), change, draw()).ok());
}

TEST_F(ServicesTest, ForceAfterARollbackMakesANewRevision) {
  const Service made = create(spec("web"));
  const auto update = [&](std::optional<ServiceSpec> to) {
    ServiceChange change;
    change.service = "web";
    change.spec = std::move(to);
    accept(update_service_once(store_, request("update"), change, draw()));
    return store_.service(made.id)->revision;
  };
  ServiceSpec forced = made.spec;
  forced.task.force = 1;
  const uint64_t failed = update(forced);
  start(made, {"h1"});
  update(std::nullopt);
  const uint64_t anew = update(forced);
  EXPECT_GT(anew, failed);
  EXPECT_EQ(update(forced), anew) << "the same again is no change";
}

TEST_F(ServicesTest, WhenNoPortIsLeftToDrawTheRefusalSaysWhatToDo) {
  ServiceSpec greedy = spec("greedy");
  for (uint16_t number = 30000; number < 32767; ++number) greedy.ports.push_back(port(number));
  greedy.ports.push_back(port(0));
  EXPECT_EQ(create(greedy).ports.back().published, 32767);
  ServiceSpec late = spec("late");
  late.ports = {port(0)};
  EXPECT_THAT(refused(late), HasSubstr("no port from 30000 to 32767 is free"));
  EXPECT_THAT(refused(late), HasSubstr("specify a published port outside"));
  late.ports = {port(8080)};
  EXPECT_EQ(refused(late), "");
}

}  // namespace
}  // namespace shoal::manager::control
