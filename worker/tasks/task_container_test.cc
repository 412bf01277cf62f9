#include "worker/tasks/task_container.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "worker/tasks/task_files.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

std::string id_text(const std::string& tail) {
  return std::string(kIdLength - tail.size(), '0') + tail;
}

class TaskContainerTest : public testing::Test {
 protected:
  TaskContainerTest() {
    task_.task.id = TaskId(id_text("task"));
    task_.task.service_id = manager::ServiceId(id_text("service"));
    task_.task.slot = 2;
    task_.service_name = "web";
    task_.service_labels = {{"tier", "front"}};
    task_.spec.image = "web:1";
    for (const char* name : {"zone", "back"}) {
      task_.spec.networks.push_back({NetworkId(id_text(name)), {}, {}});
    }
    add("ingress", false);
    add("back", false);
    add("zone", true);
  }
  void add(const std::string& network, bool internal) {
    manager::Network& made = news_.networks.emplace_back();
    made.id = NetworkId(id_text(network));
    made.spec.internal = internal;
    manager::Endpoint& endpoint = news_.endpoints.emplace_back();
    endpoint.id = EndpointId(id_text(network + "end"));
    endpoint.network_id = made.id;
    endpoint.task_id = task_.task.id;
  }
  Result<containers::ContainerSpec> make() {
    Catalogue catalogue;
    catalogue.apply(news_);
    task_.spec.container = spec_.SerializeAsString();
    return container_of_task(task_, catalogue, {NodeId(id_text("node")), "h1"});
  }

  AssignedTask task_;
  Assignments news_;
  containers::ContainerSpec spec_;
};

TEST_F(TaskContainerTest, IsOnItsNetworksInTheOrderOfTheService) {
  spec_.mutable_names()->add_search("shop");
  task_.host_ports = {{80, 8080}, {53, 0, manager::Protocol::kUdp, {}, *Ip::parse("::1")}};
  const auto made = make();
  ASSERT_TRUE(made.ok()) << made.error().message;
  ASSERT_EQ(made->networks_size(), 3);
  EXPECT_EQ(made->networks(0).network(), id_text("zone"));
  EXPECT_EQ(made->networks(0).endpoint_id(), id_text("zoneend"));
  EXPECT_THAT(made->networks(0).spec().names().search(), ElementsAre("shop"));
  EXPECT_EQ(made->networks(0).spec().ports_size(), 0) << "internal: nothing leads in";
  EXPECT_EQ(made->networks(1).network(), id_text("back"));
  EXPECT_THAT(made->networks(1).spec().ports(), ElementsAre("8080:80/tcp", "[::1]::53/udp"));
  EXPECT_EQ(made->networks(2).network(), id_text("ingress"));
}

TEST_F(TaskContainerTest, TheNodeAllocatesItsEndpointOnASwarmScopedNetwork) {
  manager::Network& lan = news_.networks.emplace_back();
  lan.id = NetworkId(id_text("lan"));
  lan.spec = {.driver = "macvlan", .swarm_scope = true};
  task_.spec.networks.insert(task_.spec.networks.begin(), {lan.id, {"www"}, {{"a", "b"}}});
  task_.host_ports = {{80, 8080}};
  const auto made = make();
  ASSERT_TRUE(made.ok()) << made.error().message;
  ASSERT_EQ(made->networks_size(), 4);
  const containers::Attachment& first = made->networks(0);
  EXPECT_EQ(first.network(), id_text("lan"));
  EXPECT_EQ(first.endpoint_id(), "");
  EXPECT_THAT(first.spec().aliases(), ElementsAre("www", "web"));
  EXPECT_EQ(first.spec().driver_options().at("a"), "b");
  EXPECT_THAT(made->networks(2).spec().ports(), ElementsAre("8080:80/tcp")) << "not the macvlan";
}

TEST_F(TaskContainerTest, SecretsComeWithItsStartAndNotWithItsSpec) {
  manager::TaskFile file;
  file.id = manager::TaskFileId(id_text("key"));
  file.data = "open sesame";
  task_.spec.files = {{file.id, manager::FileKind::kSecret, "key", "/run/secrets/key", 1, 2, 0400}};
  Catalogue catalogue;
  EXPECT_THAT(files_of_task(task_, catalogue).error().message,
              HasSubstr("secret key was not received"));
  news_.files = {file};
  catalogue.apply(news_);
  const auto files = expand_files(task_, {}, *files_of_task(task_, catalogue));
  ASSERT_TRUE(files.ok());
  ASSERT_EQ(files->size(), 1U);
  EXPECT_EQ(files->front().target, "/run/secrets/key");
  EXPECT_EQ(*files->front().data, "open sesame");
  EXPECT_EQ(files->front().mode, 0400U);
  const auto made = make();
  EXPECT_THAT(made->files(), ElementsAre("/run/secrets/key"));
  EXPECT_EQ(made->SerializeAsString().find("sesame"), std::string::npos) << "containerd keeps it";
  Assignments gone;
  gone.removed_files = {file.id};
  catalogue.apply(gone);
  EXPECT_TRUE(catalogue.files().empty());
}

TEST_F(TaskContainerTest, OnlyATaskOfAProjectHasTheNameOfComposesContainer) {
  task_.service_name = "my_shop_web_v2";
  task_.service_labels["com.docker.stack.namespace"] = "my_shop";
  EXPECT_EQ(make()->networks(0).spec().aliases_size(), 0);
  task_.service_labels["com.docker.compose.project"] = "my_shop";
  EXPECT_THAT(make()->networks(1).spec().aliases(), ElementsAre("my_shop-web_v2-2"));
  EXPECT_EQ(make()->networks(2).spec().aliases_size(), 0) << "the ingress network has no names";
}

TEST_F(TaskContainerTest, GenericResourcesBecomeVariables) {
  spec_.add_env("DOCKER_RESOURCE_SSD=forged");
  task_.task.generic_resources = {{"nvidia-gpu", 0, "a"}, {"nvidia-gpu", 0, "b"}, {"ssd", 3, ""}};
  EXPECT_THAT(make()->env(),
              ElementsAre("DOCKER_RESOURCE_NVIDIA-GPU=a,b", "DOCKER_RESOURCE_SSD=3"));
}

TEST_F(TaskContainerTest, WithoutNetworksIsOnTheDefaultBridge) {
  news_ = {};
  task_.host_ports = {{80, 8080}};
  const auto made = make();
  ASSERT_EQ(made->networks_size(), 1);
  EXPECT_EQ(made->networks(0).network(), "bridge");
  EXPECT_THAT(made->networks(0).spec().ports(), ElementsAre("8080:80/tcp"));
  spec_.set_network_mode("host");
  EXPECT_EQ(make()->networks_size(), 0);
}

TEST_F(TaskContainerTest, ManyConsecutivePortsBecomeRanges) {
  for (uint16_t port = 1000; port < 1300; ++port) task_.host_ports.push_back({port, port});
  task_.host_ports.push_back({1300, 1300, manager::Protocol::kUdp});
  for (const uint16_t port : {80, 81, 83}) task_.host_ports.push_back({port, 0});
  const auto made = make();
  ASSERT_TRUE(made.ok()) << made.error().message;
  EXPECT_THAT(made->networks(1).spec().ports(),
              ElementsAre("1000-1299:1000-1299/tcp", "1300:1300/udp", "80-81/tcp", "83/tcp"));
}

TEST_F(TaskContainerTest, HasDockersLabelsAndWordsOfItsOwn) {
  spec_.set_hostname("{{.Service.Name}}-{{.Task.Slot}}");
  spec_.add_env("AT={{.Node.Hostname}} {{.Service.Labels.tier}}");
  spec_.add_mounts()->set_source("/srv/{{.Task.Name}}");
  spec_.set_auto_remove(true);
  spec_.mutable_restart()->set_condition(containers::RestartPolicy::ALWAYS);
  const auto made = make();
  ASSERT_TRUE(made.ok()) << made.error().message;
  const std::string name = "web.2." + id_text("task");
  EXPECT_EQ(made->name(), name);
  EXPECT_EQ(made->hostname(), "web-2");
  EXPECT_THAT(made->env(), ElementsAre("AT=h1 front"));
  EXPECT_EQ(made->mounts(0).source(), "/srv/" + name);
  EXPECT_EQ(made->labels().at("com.docker.swarm.service.name"), "web");
  EXPECT_FALSE(made->auto_remove());
  EXPECT_EQ(made->restart().condition(), containers::RestartPolicy::NO);

  ContainerNews news{{}, false, 4};
  *news.container.mutable_spec() = *made;
  news.container.mutable_status()->set_state(containers::ContainerStatus::EXITED);
  news.container.mutable_status()->set_exit_code(3);
  const auto found = task_of(news);
  ASSERT_TRUE(found);
  EXPECT_EQ(found->first, task_.task.id);
  EXPECT_EQ(found->second.state, TaskContainer::State::kEnded);
  EXPECT_EQ(found->second.exit_code, 3);
  EXPECT_EQ(found->second.unready, "");
  EXPECT_FALSE(task_of({}));

  spec_.add_env("AT={{.Node.Hostnome}}");
  EXPECT_THAT(make().error().message, HasSubstr("the fields are: ID, Hostname"));
}

TEST_F(TaskContainerTest, ItsNameIsNeverShortened) {
  task_.service_name = std::string(63, 's');
  task_.task.slot = 0;
  spec_.set_open_stdin(true);
  const auto made = make();
  ASSERT_TRUE(made.ok()) << made.error().message;
  const auto& labels = made->labels();
  EXPECT_EQ(made->name(), task_.service_name + "." + labels.at("com.docker.swarm.node.id") + "." +
                              id_text("task"));
  EXPECT_EQ(labels.at("com.docker.swarm.task.name"), made->name());
  EXPECT_EQ(labels.at("com.docker.swarm.task"), "");
  EXPECT_TRUE(made->open_stdin());
}

TEST_F(TaskContainerTest, SaysWhyItIsNotHealthyYet) {
  ContainerNews news{{}, false, 1};
  containers::ContainerSpec& spec = *news.container.mutable_spec();
  (*spec.mutable_labels())[kTaskLabel] = task_.task.id.str();
  spec.mutable_health()->set_interval(1'500'000'000);
  spec.mutable_health()->set_retries(3);
  containers::ContainerStatus& status = *news.container.mutable_status();
  status.set_state(containers::ContainerStatus::RUNNING);
  status.set_health("starting");
  EXPECT_THAT(task_of(news)->second.unready,
              HasSubstr("not passed yet: the next check runs within 1.5 s"));
  status.set_failing_streak(2);
  EXPECT_THAT(task_of(news)->second.unready, HasSubstr("failed 2 of 3 times"));
  status.set_health("healthy");
  EXPECT_EQ(task_of(news)->second.unready, "");
}

TEST_F(TaskContainerTest, OnlyATaskOfAProjectResolvesItsNamesToItself) {
  for (manager::Endpoint& endpoint : news_.endpoints) endpoint.spec.name = "web.2.id";
  task_.spec.networks[0].aliases = {"www"};
  task_.service_labels["com.docker.stack.namespace"] = "shop";
  EXPECT_EQ(make()->networks(0).spec().names().links_size(), 0);
  task_.service_labels["com.docker.compose.project"] = "shop";
  EXPECT_THAT(make()->networks(0).spec().names().links(),
              ElementsAre("web.2.id:web", "web.2.id:www"));
  EXPECT_THAT(make()->networks(1).spec().names().links(), ElementsAre("web.2.id:web"));
}

}  // namespace
}  // namespace shoal::worker
