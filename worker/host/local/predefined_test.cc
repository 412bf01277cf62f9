// The networks that every host has: kept over restarts, in the kernel while they are used, and who
// may be on them together.
#include "worker/host/local/predefined.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "worker/host/local/local_networks_fixture.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

class PredefinedTest : public LocalNetworksTest {
 protected:
  Result<Attached> attach(const std::string& network, const std::string& name,
                          const std::string& path, manager::EndpointSpec spec = {}) {
    return attach_with(network, name, path, std::move(spec));
  }
  void detach(const std::string& name) { EXPECT_TRUE(LocalNetworksTest::detach("", name).ok()); }
  const manager::Network& network(std::string_view name) {
    return **local_->book().find_network(name);
  }
};

TEST_F(PredefinedTest, TheyAreThereFromTheStartAndTheSameEverAfter) {
  const std::vector<manager::Network> first = disk_.networks.networks;
  ASSERT_THAT(first, SizeIs(3));
  EXPECT_EQ(network("bridge").spec.driver, "bridge");
  EXPECT_EQ(network("host").spec.driver, "host");
  EXPECT_EQ(network("none").spec.driver, "null");
  EXPECT_EQ(network("bridge").subnets.at(0).prefix.str(), "172.17.0.0/16");
  start();
  EXPECT_EQ(disk_.networks.networks, first);
  for (const manager::Network& each : first) EXPECT_EQ(network(each.id.view()), each);
}

TEST_F(PredefinedTest, OnlyAnUnusedDefaultBridgeMovesForANameServer) {
  const auto subnet = [this] { return network("bridge").subnets.at(0).prefix.str(); };
  ASSERT_TRUE(attach("bridge", "web", "/web").ok());
  name_servers_ = {*Ip::parse("172.17.0.53"), *Ip::parse("172.18.0.53")};
  start();
  EXPECT_EQ(subnet(), "172.17.0.0/16");
  detach("web");
  ASSERT_TRUE(attach("bridge", "web", "/web").ok());
  EXPECT_EQ(subnet(), "172.19.0.0/16");
}

TEST_F(PredefinedTest, ANameServerAtTheGatewayKeepsTheDefaultBridge) {
  name_servers_ = {*Ip::parse("172.17.0.1")};
  start();
  EXPECT_EQ(network("bridge").subnets.at(0).prefix.str(), "172.17.0.0/16");
}

TEST_F(PredefinedTest, TheyAreNeitherMadeNorRemovedByUsers) {
  for (const std::string_view name : kPredefined) {
    local_->remove(std::string(name), [&](const Result<NetworkId>& removed) {
      EXPECT_EQ(removed.error().code, ErrorClass::kPermissionDenied) << name;
    });
    manager::NetworkSpec spec = predefined_spec(name);
    EXPECT_THAT(check_creation(spec).error().message, HasSubstr("reserved"));
    spec.name = "mine";
    EXPECT_EQ(check_creation(spec).ok(), name == kDefaultBridge);
  }
  loop_.run();
  EXPECT_THAT(local_->book().networks(), SizeIs(3));
}

TEST_F(PredefinedTest, TheDefaultBridgeIsInTheKernelWhileSomebodyIsOnIt) {
  EXPECT_THAT(*kernel_.state.networks, IsEmpty());
  const auto web = attach("bridge", "web", "/web");
  ASSERT_TRUE(web.ok()) << web.error().message;
  ASSERT_THAT(*kernel_.state.networks, SizeIs(1));
  EXPECT_EQ(kernel_.state.networks->at(0).bridge.name, "shoal0");
  EXPECT_TRUE(attach("bridge", "api", "/api").ok());
  detach("web");
  EXPECT_THAT(*kernel_.state.networks, SizeIs(1));
  start();
  EXPECT_THAT(*kernel_.state.networks, SizeIs(1));
  detach("api");
  loop_.advance(Gwbridge::kLinger / 2);
  EXPECT_THAT(*kernel_.state.networks, SizeIs(1)) << "the next container finds the bridge";
  EXPECT_TRUE(attach("bridge", "api", "/api").ok());
  loop_.advance(Gwbridge::kLinger);
  EXPECT_THAT(*kernel_.state.networks, SizeIs(1));
  detach("api");
  loop_.advance(Gwbridge::kLinger);
  EXPECT_THAT(*kernel_.state.networks, IsEmpty());
}

TEST_F(PredefinedTest, TheDefaultBridgeIsInTheKernelForAPortOnItsAddress) {
  const auto has_bridge = [this] {
    return std::ranges::any_of(*kernel_.state.networks,
                               [](const auto& each) { return each.bridge.name == "shoal0"; });
  };
  ASSERT_TRUE(create("front").ok());
  host_ports_.on_take = [&] { EXPECT_TRUE(has_bridge()); };
  manager::EndpointSpec spec;
  spec.ports = {"172.17.0.1:5432:5432"};
  for (const char* name : {"bridge", "front"}) {
    ASSERT_TRUE(attach(name, "db", "/db", spec).ok());
    loop_.advance(Gwbridge::kLinger * 3);
    EXPECT_TRUE(has_bridge()) << name;
    detach("db");
    loop_.advance(Gwbridge::kLinger * 2);
    EXPECT_FALSE(has_bridge()) << name;
  }
}

TEST_F(PredefinedTest, AnUnusedDefaultBridgeLeavesTheKernelWhenItChangesItsSubnet) {
  ASSERT_TRUE(attach("bridge", "web", "/web").ok());
  detach("web");
  kernel_.routes = {*Prefix::parse("172.17.3.0/24")};
  local_->configure(settings_);
  loop_.run();
  EXPECT_EQ(network("bridge").subnets.at(0).prefix.str(), "172.18.0.0/16");
  EXPECT_THAT(*kernel_.state.networks, IsEmpty());
}

TEST_F(PredefinedTest, TheDefaultBridgeHasAResolverAndNoNames) {
  ASSERT_TRUE(attach("bridge", "web", "/web").ok());
  dns::Answer answer;
  const std::vector networks = {kernel_.state.networks->front().network};
  resolvers_.names().lookup(networks, *dns::Name::from_text("web"), true, true, 0, answer);
  EXPECT_THAT(answer.addresses, IsEmpty());
  ASSERT_THAT(resolvers_.served, SizeIs(1));
  EXPECT_TRUE(resolvers_.served.begin()->second.may_forward);
}

TEST_F(PredefinedTest, TheDefaultBridgeGivesWayWhileNobodyIsOnIt) {
  kernel_.routes = {*Prefix::parse("172.17.3.0/24")};
  start();
  EXPECT_EQ(network("bridge").subnets.at(0).prefix.str(), "172.18.0.0/16");
  // A VPN came up, and the cluster has a network, since the start.
  kernel_.routes = {*Prefix::parse("172.18.0.0/16")};
  cluster_subnets_ = {*Prefix::parse("172.17.0.0/16")};
  const auto web = attach("bridge", "web", "/web");
  ASSERT_TRUE(web.ok());
  EXPECT_EQ(web->endpoint.addresses.at(0).str(), "172.19.0.2/16");
  EXPECT_THAT(disk_.networks.networks, testing::Contains(network("bridge")));
  cluster_subnets_ = {*Prefix::parse("172.16.0.0/12")};
  kernel_.routes = cluster_subnets_;
  start();
  EXPECT_EQ(attach("bridge", "web", "/web")->endpoint, web->endpoint)
      << "it stays for who is there";
  EXPECT_TRUE(attach("bridge", "api", "/api").ok());
}

TEST_F(PredefinedTest, WhoIsOnNoneIsAlone) {
  const auto web = attach("none", "web", "/web");
  ASSERT_TRUE(web.ok()) << web.error().message;
  EXPECT_THAT(web->endpoint.addresses, IsEmpty());
  EXPECT_THAT(resolvers_.served, IsEmpty());
  EXPECT_THAT(*kernel_.state.networks, IsEmpty());
  ASSERT_THAT(kernel_.state.endpoints, SizeIs(1));
  EXPECT_EQ(kernel_.state.endpoints[0]->desired.ifname, "lo");
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(attach("bridge", "web", "/web").error().code, ErrorClass::kConflict);
    start();
  }
  detach("web");
  EXPECT_TRUE(attach("bridge", "web", "/web").ok());
  EXPECT_EQ(attach("none", "web", "/web").error().code, ErrorClass::kConflict);
}

TEST_F(PredefinedTest, OnHostIsOnlyWhatIsInTheHostsOwnNamespace) {
  EXPECT_EQ(attach("host", "web", "/web").error().code, ErrorClass::kInvalidArgument);
  ASSERT_TRUE(attach("host", "web", "/host").ok());
  ASSERT_TRUE(attach("host", "api", "/host").ok()) << "many are in it";
  EXPECT_EQ(attach("host", "api", "/host")->endpoint.spec.name, "api") << "asked again";
  EXPECT_THAT(disk_.endpoints, SizeIs(2));
  EXPECT_THAT(resolvers_.served, IsEmpty());
}

TEST_F(PredefinedTest, WhatWouldHaveNoEffectIsRefused) {
  manager::EndpointSpec ports;
  ports.ports = {"8080:80"};
  EXPECT_THAT(attach("host", "web", "/host", ports).error().message,
              HasSubstr("listen on the host's ports"));
  EXPECT_THAT(attach("none", "web", "/web", ports).error().message,
              HasSubstr("have no connectivity"));
  manager::EndpointSpec tuned;
  tuned.driver_options = {
      {"com.docker.network.endpoint.sysctls", "net.ipv4.conf.IFNAME.log_martians=1"}};
  EXPECT_THAT(attach("host", "web", "/host", tuned).error().message, HasSubstr("no interface"));
  manager::EndpointSpec linked;
  linked.link_local = {*Ip::parse("169.254.7.7")};
  EXPECT_THAT(attach("none", "web", "/web", linked).error().message, HasSubstr("no interface"));
  ports.link_local = linked.link_local;
  ports.driver_options = tuned.driver_options;
  const auto web = attach("bridge", "web", "/web", ports);
  ASSERT_TRUE(web.ok()) << web.error().message;
  const vxlan::DesiredEndpoint& desired = kernel_.state.endpoint(web->endpoint.id)->desired;
  EXPECT_THAT(desired.sysctls, SizeIs(1));
  EXPECT_EQ(desired.addresses.back().str(), "169.254.7.7/16");
  manager::EndpointSpec aliased;
  aliased.aliases = {"www"};
  EXPECT_THAT(attach("bridge", "api", "/api", aliased).error().message, HasSubstr("user-defined"));
  manager::EndpointSpec addressed;
  addressed.addresses = {*Ip::parse("172.17.0.9")};
  EXPECT_THAT(attach("bridge", "api", "/api", addressed).error().message,
              HasSubstr("user-defined"));
}

TEST_F(PredefinedTest, TheConfigurationsBridgeIsMadeWhenNobodyIsOnTheOldOne) {
  ASSERT_TRUE(attach("bridge", "web", "/web").ok());
  const NetworkId id = network("bridge").id;
  settings_.default_bridge->subnets = {{*Prefix::parse("10.9.0.0/24"), {}, {}, {}, {}}};
  start();
  EXPECT_EQ(network("bridge").subnets.at(0).prefix.str(), "172.17.0.0/16");
  detach("web");
  start();
  EXPECT_EQ(network("bridge").subnets.at(0).prefix.str(), "10.9.0.0/24");
  EXPECT_EQ(network("bridge").id, id);
  settings_.default_bridge.reset();
  start();
  EXPECT_EQ(attach("bridge", "web", "/web").error().code, ErrorClass::kNotFound);
  EXPECT_THAT(disk_.networks.networks, SizeIs(2));
}

TEST_F(PredefinedTest, TheConfigurationsBridgeIsMadeWhenTheLastHasLeft) {
  ASSERT_TRUE(attach("bridge", "web", "/web").ok());
  settings_.default_bridge->options["com.docker.network.bridge.enable_icc"] = "false";
  start();
  EXPECT_THAT(local_->problems(), ElementsAre(HasSubstr("because it has endpoints")));
  local_->configure({});  // its keys are read at the start only
  detach("web");
  EXPECT_EQ(network("bridge").spec, *settings_.default_bridge);
  EXPECT_THAT(disk_.networks.networks, testing::Contains(network("bridge")));
  EXPECT_THAT(local_->problems(), IsEmpty());
}

TEST_F(PredefinedTest, WhoReturnsAfterARebootIsOnTheConfigurationsBridge) {
  ASSERT_TRUE(attach("bridge", "web", "/web").ok());
  settings_.default_bridge->subnets = {{*Prefix::parse("10.9.0.0/24"), {}, {}, {}, {}}};
  kernel_.gone = {"/web"};
  start();
  const auto web = attach("bridge", "web", "/again");
  ASSERT_TRUE(web.ok()) << web.error().message;
  EXPECT_EQ(web->endpoint.addresses.at(0).str(), "10.9.0.2/24");
}

TEST_F(PredefinedTest, AHostWithoutRoomForTheDefaultBridgeGoesWithout) {
  disk_.networks = {};
  kernel_.routes = {*Prefix::parse("172.16.0.0/12"), *Prefix::parse("192.168.0.0/16")};
  start();
  ASSERT_THAT(local_->problems(), ElementsAre(HasSubstr("there is no default bridge")));
  EXPECT_EQ(attach("bridge", "web", "/web").error().code, ErrorClass::kNotFound);
  EXPECT_TRUE(attach("none", "api", "/api").ok());
  kernel_.routes.clear();
  local_->configure(settings_);
  loop_.run();
  EXPECT_THAT(local_->problems(), IsEmpty());
  EXPECT_TRUE(attach("bridge", "web", "/web").ok());
}

TEST_F(PredefinedTest, TheDefaultBridgeStaysWhileAnotherNetworkHasItsNewSubnet) {
  const Prefix taken = create("mine")->subnets.at(0).prefix;
  const manager::Network before = network("bridge");
  settings_.default_bridge->subnets = {{taken, {}, {}, {}, {}}};
  start();
  ASSERT_THAT(local_->problems(), ElementsAre(HasSubstr("\"mine\"")));
  EXPECT_EQ(network("bridge"), before);
  EXPECT_TRUE(remove("mine").ok());
  EXPECT_EQ(network("bridge").subnets.at(0).prefix, taken);
  EXPECT_THAT(local_->problems(), IsEmpty());
}

TEST_F(PredefinedTest, TheDefaultBridgeFollowsThePools) {
  settings_.pools = {{*Prefix::parse("10.77.0.0/16"), 24}};
  start();
  EXPECT_EQ(network("bridge").subnets.at(0).prefix.str(), "10.77.0.0/24");
  settings_.pools = {{*Prefix::parse("fd00:1::/48"), 64}};
  start();
  EXPECT_EQ(network("bridge").subnets.at(0).prefix.str(), "172.17.0.0/16") << "the built-in ones";
}

TEST_F(PredefinedTest, TheSubnetOfTheGwbridgeIsDrawnForNoOther) {
  settings_.gwbridge.subnets = {*Prefix::parse("172.17.0.0/22")};
  start();
  EXPECT_EQ(network("bridge").subnets.at(0).prefix.str(), "172.18.0.0/16");
  EXPECT_EQ(create("mine")->subnets.at(0).prefix.str(), "172.19.0.0/16");
}

}  // namespace
}  // namespace shoal::worker
