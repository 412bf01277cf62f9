#include "worker/host/local/swarm_networks.h"

#include <gmock/gmock.h>

#include "worker/host/drivers/network_options.h"
#include "worker/host/local/local_networks_fixture.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class SwarmNetworksTest : public LocalNetworksTest {
 protected:
  SwarmNetworksTest() {
    manager::Network& lan = in_cluster_.emplace();
    lan.id = NetworkId(std::string(kIdLength, 'n'));
    lan.spec = {.name = "lan", .driver = "macvlan", .config_from = "config", .swarm_scope = true};
  }

  void configure_node() {
    manager::NetworkSpec config{.name = "config", .driver = "bridge", .config_only = true};
    config.subnets.emplace_back().subnet = *Prefix::parse("192.0.2.0/24");
    config.subnets[0].ip_range = *Prefix::parse("192.0.2.64/27");
    ASSERT_TRUE(create_from(config).ok());
  }
  // The result is the endpoint's address or the error. It is added when the loop runs.
  void begin_attach(const std::string& name, bool for_task = true) {
    AttachRequest request;
    request.space.path = "/run/netns/" + name;
    request.spec.name = name;
    SwarmNetworks& swarm = local_->swarm_networks();
    swarm.attach<Attached>(swarm.find("lan").value(), for_task, request,
                           std::bind_front(&LocalNetworks::attach, local_.get()),
                           [this](const Result<Attached>& attached) {
                             results_.push_back(attached ? attached->endpoint.addresses[0].str()
                                                         : attached.error().message);
                           });
  }
  std::string join(const std::string& name, bool for_task = true) {
    begin_attach(name, for_task);
    loop_.run();
    return results_.back();
  }
  bool has_instance() const { return local_->book().find_network("lan").ok(); }

  std::vector<std::string> results_;
};

TEST_F(SwarmNetworksTest, TheInstanceExistsFromTheFirstEndpointToTheLast) {
  configure_node();
  EXPECT_FALSE(has_instance());
  begin_attach("a");
  begin_attach("b");
  loop_.run();
  EXPECT_THAT(results_, testing::UnorderedElementsAre("192.0.2.64/24", "192.0.2.65/24"));
  EXPECT_NE(local_->book().network(in_cluster_->id), nullptr);
  ASSERT_TRUE(detach("lan", "a").ok());
  EXPECT_THAT(remove("config").error().message, HasSubstr("in use by network lan"));
  ASSERT_TRUE(detach("lan", "b").ok());
  EXPECT_FALSE(has_instance());
  EXPECT_TRUE(remove("config").ok());
  EXPECT_THAT(users(disk_.networks.networks), IsEmpty());
}

TEST_F(SwarmNetworksTest, AnAttachDuringTheLastDetachFindsAnInstance) {
  configure_node();
  join("a");
  local_->detach("lan", "a", [this](const Status&) { begin_attach("b"); });
  loop_.run();
  EXPECT_THAT(results_.back(), testing::StartsWith("192.0.2."));
  EXPECT_TRUE(local_->find_endpoint("lan", "b").ok());
}

TEST_F(SwarmNetworksTest, ANodeWithoutTheConfigurationSaysSo) {
  EXPECT_THAT(join("a"), HasSubstr("cannot create network \"lan\" on this node: this host has no "
                                   "config-only network \"config\""));
  configure_node();
  EXPECT_EQ(join("a"), "192.0.2.64/24");
}

TEST_F(SwarmNetworksTest, AFailedAttachLeavesNoInstance) {
  configure_node();
  EXPECT_THAT(join("bad name"), HasSubstr("invalid endpoint name"));
  EXPECT_FALSE(has_instance());
}

TEST_F(SwarmNetworksTest, OnlyTasksUseANetworkThatIsNotAttachable) {
  configure_node();
  join("web.1." + std::string(kIdLength, 't'));
  EXPECT_THAT(join("box", false), HasSubstr("is not attachable"));
  EXPECT_TRUE(check_only_tasks(local_->book(), *in_cluster_).ok());
  in_cluster_->spec.attachable = true;
  EXPECT_EQ(join("box", false), "192.0.2.65/24");
  EXPECT_THAT(check_only_tasks(local_->book(), *in_cluster_).error().message, HasSubstr("by box"));
}

TEST_F(SwarmNetworksTest, ARestartKeepsOnlyAnInstanceWithEndpoints) {
  configure_node();
  join("a");
  in_cluster_.reset();
  start();
  EXPECT_TRUE(local_->find_endpoint("lan", "a").ok());
  disk_.endpoints.clear();
  start();
  EXPECT_FALSE(has_instance());
}

TEST_F(SwarmNetworksTest, AnotherNetworkOfThatNameIsNeverUsedInstead) {
  configure_node();
  join("a");
  in_cluster_->id = NetworkId(std::string(kIdLength, 'm'));
  EXPECT_THAT(join("b"), HasSubstr("a removed network of that name still has endpoints"));
  ASSERT_TRUE(detach("lan", "a").ok());
  ASSERT_TRUE(create("lan").ok());
  EXPECT_FALSE(local_->swarm_networks().find("lan")) << "the local network hides it";
  EXPECT_TRUE(local_->swarm_networks().find(in_cluster_->id.str()));
}

TEST_F(LocalNetworksTest, OptionsWithoutEffectInDockerAreKeptWithAWarning) {
  for (const char* driver : {"bridge", "macvlan"}) {
    manager::NetworkSpec spec{.name = std::string("a-") + driver, .driver = driver};
    spec.options = {{"com.docker.network.driver.mtoo", "1400"}};
    spec.ipam_options = {{"team", "billing"}};
    const auto made = create_from(spec);
    ASSERT_TRUE(made.ok()) << made.error().message;
    EXPECT_EQ(made->spec.options, spec.options);
    EXPECT_THAT(creation_warnings(made->spec),
                ElementsAre(HasSubstr("\"team\" is ignored"),
                            HasSubstr("nearest option is \"com.docker.network.driver.mtu\"")));
  }
  start();
  EXPECT_EQ(users(disk_.networks.networks).size(), 2U);
}

TEST_F(LocalNetworksTest, OptionsWithAnEffectInDockerAreHonoredOrRefused) {
  size_t count = 0;
  const auto families = [&](const manager::Labels& options, bool no_ipv6 = false) {
    manager::NetworkSpec spec{.name = "n" + std::to_string(++count), .driver = "bridge"};
    for (const auto& [key, value] : options) spec.options["com.docker.network." + key] = value;
    spec.no_ipv6 = no_ipv6;
    const auto made = create_from(spec);
    if (!made) return made.error().message;
    std::string out;
    for (const manager::Subnet& subnet : made->subnets) out += subnet.gateway.is_v4() ? "4" : "6";
    return out;
  };
  EXPECT_EQ(families({{"enable_ipv6", "true"}}), "46");
  EXPECT_EQ(families({{"enable_ipv6", "true"}}, true), "4");
  EXPECT_EQ(families({{"enable_ipv6", "1"}, {"enable_ipv4", "0"}}), "6");
  EXPECT_EQ(families({{"enable_ipv6", "false"}, {"bridge.default_bridge", "false"}}), "4");
  EXPECT_THAT(families({{"enable_ipv6", "yes"}}), HasSubstr("expected true or false"));
  EXPECT_THAT(families({{"bridge.default_bridge", "true"}}), HasSubstr("can only be false"));
  EXPECT_THAT(families({{"advertise_addr_nmsgs", "0"}}), HasSubstr("is not supported"));
}

TEST_F(LocalNetworksTest, ANameMayBeLongerThanADnsLabel) {
  const std::string name(255, 'n');
  ASSERT_TRUE(create(name).ok());
  ASSERT_TRUE(attach(name, "web", "/run/netns/web").ok());
  start();
  EXPECT_TRUE(local_->find_endpoint(name, "web").ok());
  EXPECT_THAT(create(name + "n").error().message, HasSubstr("1 to 255"));
  EXPECT_THAT(create(name.substr(100) + "/").error().message, HasSubstr("invalid network name"));
}

}  // namespace
}  // namespace shoal::worker
