#include "worker/host/local/gwbridge.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "worker/host/local/local_fakes.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

NamespaceRef space(const std::string& path) {
  return {.path = path, .device = 4, .inode = std::hash<std::string>{}(path) | 1};
}

class GwbridgeTest : public testing::Test {
 protected:
  GwbridgeTest() {
    start();
    local_->gwbridge().settle();
  }

  void start() {
    local_.reset();
    local_ = std::make_unique<LocalNetworks>(
        LocalPorts{kernel_, host_ports_, sandboxes_, disk_, loop_, rng_,
                   [this](std::function<void()> work) { loop_.post(std::move(work)); },
                   [this] { return cluster_subnets_; }, [](std::string_view) { return false; },
                   [this] { return std::make_unique<fakes::FakeLoop::LoopTimer>(loop_); }});
    kernel_.on_departed = [this](const EndpointId& id) { local_->on_endpoint_departed(id); };
    ASSERT_TRUE(local_->start(disk_.networks, disk_.endpoints).ok());
    loop_.run();
  }
  Status lead(const std::string& path, bool wanted, const std::vector<Prefix>& overlays = {},
              int32_t priority = 0) {
    Status out = internal_error("no answer");
    local_->gwbridge().lead(space(path), wanted, overlays, priority);
    local_->gwbridge().when_led(space(path), [&](Status led) { out = std::move(led); });
    loop_.run();
    return out;
  }
  Status attach(const std::string& network, const std::string& path) {
    AttachRequest request;
    request.network = network;
    request.space.path = path;
    request.spec.name = "web";
    Status out = internal_error("no answer");
    local_->attach(request, [&](const Result<Attached>& attached) {
      out = attached.ok() ? ok_status() : Status(attached.error());
    });
    loop_.run();
    return out;
  }
  void make_bridge(const std::string& name, bool internal) {
    manager::NetworkSpec spec;
    spec.name = name;
    spec.driver = "bridge";
    spec.internal = internal;
    local_->create(spec, [](const Result<manager::Network>& made) { ASSERT_TRUE(made.ok()); });
    loop_.run();
  }
  Result<std::vector<std::string>> publish(const std::string& path, const std::string& port) {
    Result<std::vector<std::string>> out = internal_error("no answer");
    local_->gwbridge().publish(
        kWeb, space(path), "web of network shop", {port},
        [&](Result<std::vector<std::string>> published) { out = std::move(published); });
    loop_.run();
    return out;
  }
  // Where ports lead.
  std::set<std::string> reached() const {
    std::set<std::string> out;
    for (const auto& endpoint : kernel_.state.endpoints) {
      for (const vxlan::PortForward& forward : endpoint->ports) out.insert(forward.to.str());
    }
    return out;
  }
  std::set<std::string> addresses(std::string_view bridge) const {
    std::set<std::string> out;
    for (const auto& endpoint : kernel_.state.endpoints) {
      if ((endpoint->desired.port.bridge == kGwbridgeName) != (bridge == kGwbridgeName)) continue;
      for (const Prefix& address : endpoint->desired.addresses) out.insert(address.ip.str());
    }
    return out;
  }
  // Namespaces that have a leg, as the kernel is told.
  std::vector<std::string> led() const {
    std::vector<std::string> out;
    for (const auto& endpoint : kernel_.state.endpoints) {
      if (endpoint->desired.port.bridge == kGwbridgeName) out.push_back(endpoint->space.path);
    }
    std::sort(out.begin(), out.end());
    return out;
  }
  const EndpointId kWeb{std::string(kIdLength, '7')};
  std::string subnet() const { return kernel_.state.networks->front().rules.subnets[0].str(); }

  fakes::FakeLoop loop_;
  fakes::FakeHostKernel kernel_{loop_};
  fakes::FakeHostPorts host_ports_{loop_};
  fakes::FakeLocalDisk disk_{loop_};
  fakes::FakeResolvers resolvers_;
  SeededRng rng_{1};
  Sandboxes sandboxes_{fakes::sandbox_ports(loop_, resolvers_, rng_)};
  std::vector<Prefix> cluster_subnets_;
  std::unique_ptr<LocalNetworks> local_;
};

TEST_F(GwbridgeTest, ALegHasTheDefaultRoutesAndReachesNoOther) {
  ASSERT_TRUE(lead("/a", true).ok());
  ASSERT_THAT(kernel_.state.endpoints, SizeIs(1));
  const vxlan::DesiredEndpoint& leg = kernel_.state.endpoints[0]->desired;
  EXPECT_THAT(leg.gateways, SizeIs(2)) << "of both families";
  EXPECT_EQ(leg.ifname_prefix, "gw");
  EXPECT_TRUE(leg.port.isolated);
  const vxlan::DesiredHostNetwork& network = kernel_.state.networks->front();
  EXPECT_EQ(network.bridge.name, kGwbridgeName);
  EXPECT_FALSE(network.rules.icc);
  EXPECT_THAT(network.rules.masquerade, SizeIs(2));
}

TEST_F(GwbridgeTest, TheBridgeGoesSomeTimeAfterTheLastLeg) {
  EXPECT_TRUE(lead("/a", true).ok());
  EXPECT_TRUE(lead("/b", true).ok());
  EXPECT_THAT(led(), ElementsAre("/a", "/b"));
  EXPECT_TRUE(lead("/a", false).ok());
  EXPECT_TRUE(lead("/b", false).ok());
  EXPECT_THAT(led(), IsEmpty());
  EXPECT_THAT(disk_.endpoints, IsEmpty());
  loop_.advance(Gwbridge::kLinger / 2);
  EXPECT_THAT(*kernel_.state.networks, SizeIs(1));
  EXPECT_TRUE(lead("/a", true).ok());
  loop_.advance(Gwbridge::kLinger);
  EXPECT_THAT(led(), ElementsAre("/a"));
  EXPECT_TRUE(lead("/a", false).ok());
  loop_.advance(Gwbridge::kLinger);
  EXPECT_THAT(*kernel_.state.networks, IsEmpty());
  EXPECT_THAT(disk_.networks.networks, SizeIs(kPredefined.size()));
}

TEST_F(GwbridgeTest, ANamespaceHasOneWayOut) {
  make_bridge("inside", true);
  make_bridge("front", false);
  EXPECT_TRUE(lead("/a", true).ok());
  ASSERT_TRUE(attach("inside", "/a").ok());
  EXPECT_THAT(led(), ElementsAre("/a")) << "an internal network leads nowhere";
  ASSERT_TRUE(attach("front", "/a").ok());
  EXPECT_THAT(led(), IsEmpty());
  local_->detach("front", "web", [](const Status&) {});
  loop_.run();
  EXPECT_THAT(led(), ElementsAre("/a"));
}

TEST_F(GwbridgeTest, AnOverlayWithAHigherPriorityTakesTheDefaultRouteFromABridge) {
  const auto routed_through = [this] {
    std::vector<std::string> prefixes;
    for (const auto& endpoint : kernel_.state.endpoints) {
      if (!endpoint->desired.gateways.empty()) prefixes.push_back(endpoint->desired.ifname_prefix);
    }
    return prefixes;
  };
  make_bridge("front", false);
  ASSERT_TRUE(attach("front", "/a").ok());
  EXPECT_TRUE(lead("/a", true, {}, 0).ok());
  EXPECT_THAT(routed_through(), ElementsAre("eth")) << "the bridge wins a tie";
  ASSERT_TRUE(publish("/a", "8080:80").ok());
  EXPECT_TRUE(lead("/a", true, {}, 1).ok());
  EXPECT_THAT(routed_through(), ElementsAre("gw"));
  EXPECT_THAT(reached(), testing::IsSubsetOf(addresses(kGwbridgeName)));
  EXPECT_THAT(reached(), testing::Not(IsEmpty()));
  start();
  EXPECT_THAT(routed_through(), ElementsAre("gw")) << "before the overlay driver has started";
  EXPECT_TRUE(lead("/a", true, {}, -1).ok());
  EXPECT_THAT(routed_through(), ElementsAre("eth"));
  EXPECT_THAT(led(), IsEmpty());
}

TEST_F(GwbridgeTest, AStartAdoptsLegsAndTakesThoseThatNobodyWants) {
  EXPECT_TRUE(lead("/a", true).ok());
  EXPECT_TRUE(lead("/b", true).ok());
  const HostState before = kernel_.state;
  start();
  ASSERT_THAT(kernel_.state.endpoints, SizeIs(2)) << "the overlays have not said anything yet";
  EXPECT_EQ(*kernel_.state.endpoints[0], *before.endpoints[0]);
  EXPECT_EQ(*kernel_.state.networks, *before.networks);
  EXPECT_TRUE(lead("/a", true).ok());
  local_->gwbridge().settle();
  loop_.run();
  EXPECT_THAT(led(), ElementsAre("/a"));
  EXPECT_THAT(disk_.endpoints, SizeIs(1));
}

TEST_F(GwbridgeTest, ItsSubnetIsApartFromRoutesAndOverlaysAndMovesForThoseThatComeLater) {
  cluster_subnets_ = {*Prefix::parse("172.17.0.0/16")};
  kernel_.routes = {*Prefix::parse("172.18.0.0/24")};
  EXPECT_TRUE(lead("/a", true).ok());
  EXPECT_EQ(subnet(), "172.19.0.0/16");
  const Prefix late = *Prefix::parse("172.19.7.0/24");
  cluster_subnets_.push_back(late);
  EXPECT_TRUE(lead("/b", true, {late}).ok());
  EXPECT_EQ(subnet(), "172.20.0.0/16");
  EXPECT_THAT(led(), ElementsAre("/a", "/b"));
}

TEST_F(GwbridgeTest, ASubnetThatIsConfiguredIsTakenOrRefusedWithASentence) {
  const Prefix subnet_v4 = *Prefix::parse("10.200.0.0/22");
  LocalSettings settings;
  settings.gwbridge.subnets = {subnet_v4};
  local_->configure(settings);
  kernel_.routes = {*Prefix::parse("10.200.1.0/24")};
  const Status led_a = lead("/a", true);
  EXPECT_EQ(led_a.error().code, ErrorClass::kConflict);
  ASSERT_THAT(local_->problems(), SizeIs(1));
  EXPECT_THAT(local_->problems()[0], HasSubstr("10.200.1.0/24"));
  EXPECT_THAT(*kernel_.state.networks, IsEmpty());
  kernel_.routes.clear();
  loop_.advance(Gwbridge::kRetry);
  EXPECT_THAT(led(), ElementsAre("/a"));
  EXPECT_EQ(subnet(), subnet_v4.str());
  EXPECT_THAT(local_->problems(), IsEmpty());
}

class FullPoolsTest : public GwbridgeTest {
 protected:
  // Returns the refusal of the first network that does not fit.
  std::string fill_pools() {
    std::string refusal;
    for (int i = 0; refusal.empty(); ++i) {
      manager::NetworkSpec spec;
      spec.name = "n" + std::to_string(i);
      spec.driver = "bridge";
      local_->create(spec, [&](const Result<manager::Network>& made) {
        if (!made) refusal = made.error().message;
      });
      loop_.run();
    }
    return refusal;
  }
  Status check_subnet() {
    Status out = internal_error("no answer");
    local_->gwbridge().check_subnet(space("/a"), [&](Status found) { out = std::move(found); });
    loop_.run();
    return out;
  }
};

TEST_F(FullPoolsTest, ANodeKeepsASubnetForTheGatewayBridge) {
  cluster_subnets_ = {*Prefix::parse("10.0.0.0/24")};
  EXPECT_THAT(fill_pools(), HasSubstr("default-address-pools"));
  EXPECT_THAT(local_->book().networks(), SizeIs(kPredefined.size() + 29));
  EXPECT_TRUE(check_subnet().ok());
  EXPECT_TRUE(lead("/a", true).ok());
}

TEST_F(FullPoolsTest, AHostThatJoinsWithFullPoolsNamesTheSettings) {
  EXPECT_THAT(fill_pools(), HasSubstr("default-address-pools"));
  EXPECT_THAT(local_->book().networks(), SizeIs(kPredefined.size() + 30));
  EXPECT_THAT(check_subnet().error().message, HasSubstr("gwbridge-subnets"));
  LocalSettings settings;
  settings.gwbridge.subnets = {*Prefix::parse("10.200.0.0/22")};
  local_->configure(settings);
  EXPECT_TRUE(check_subnet().ok());
  EXPECT_TRUE(lead("/a", true).ok());
}

TEST_F(GwbridgeTest, PortsLeadToTheWayOutWhateverItIs) {
  make_bridge("front", false);
  EXPECT_TRUE(lead("/a", true).ok());
  const auto published = publish("/a", "8080:80");
  ASSERT_TRUE(published.ok()) << published.error().message;
  EXPECT_THAT(*published, ElementsAre("0.0.0.0:8080:80/tcp", "[::]:8080:80/tcp"));
  EXPECT_EQ(reached(), addresses(kGwbridgeName));
  EXPECT_EQ(reached().size(), 2U);
  ASSERT_TRUE(attach("front", "/a").ok());
  EXPECT_EQ(reached(), addresses("front")) << "the leg is gone";
  local_->detach("front", "web", [](const Status&) {});
  loop_.run();
  EXPECT_EQ(reached(), addresses(kGwbridgeName));
  local_->gwbridge().withdraw(kWeb);
  loop_.run();
  EXPECT_THAT(reached(), IsEmpty());
  EXPECT_THAT(host_ports_.held, IsEmpty());
}

TEST_F(GwbridgeTest, APortWithoutAnAddressGetsTheHostsDefault) {
  LocalSettings settings;
  settings.default_binding = *Ip::parse("127.0.0.1");
  local_->configure(settings);
  EXPECT_TRUE(lead("/a", true).ok());
  const auto published = publish("/a", "8080:80");
  ASSERT_TRUE(published.ok()) << published.error().message;
  EXPECT_THAT(*published, ElementsAre("127.0.0.1:8080:80/tcp"));
}

TEST_F(GwbridgeTest, APortOnTheDefaultBridgesAddressFindsThatBridge) {
  EXPECT_TRUE(lead("/a", true).ok());
  host_ports_.on_take = [this] { EXPECT_THAT(*kernel_.state.networks, SizeIs(2)); };
  EXPECT_TRUE(publish("/a", "172.17.0.1:8080:80").ok());
}

TEST_F(GwbridgeTest, PortsAreLedAllTheWhileOfAStart) {
  EXPECT_TRUE(lead("/a", true).ok());
  const auto published = publish("/a", "8080:80");
  ASSERT_TRUE(published.ok());
  const auto before = reached();
  host_ports_.held.clear();
  start();
  EXPECT_EQ(reached(), before) << "before the overlays say anything";
  local_->gwbridge().publish_again(kWeb, space("/a"), "web of network shop", *published);
  EXPECT_TRUE(lead("/a", true).ok());
  local_->gwbridge().settle();
  loop_.run();
  EXPECT_EQ(reached(), before);
  EXPECT_THAT(host_ports_.held, SizeIs(1));
  // And those of an endpoint that is gone meanwhile are not.
  start();
  EXPECT_TRUE(lead("/a", true).ok());
  local_->gwbridge().settle();
  loop_.run();
  EXPECT_THAT(reached(), IsEmpty());
}

TEST_F(GwbridgeTest, WhatTheKernelRefusesIsToldToWhoWaits) {
  kernel_.endpoint_error = internal_error("no veth");
  EXPECT_EQ(lead("/a", true).error().message, "no veth");
}

TEST_F(GwbridgeTest, NobodyButOverlaysUsesItAndNobodyRemovesIt) {
  EXPECT_TRUE(lead("/a", true).ok());
  EXPECT_EQ(attach("shoal_gwbridge", "/b").error().code, ErrorClass::kInvalidArgument);
  local_->remove("shoal_gwbridge", [](const Result<NetworkId>& removed) {
    EXPECT_EQ(removed.error().code, ErrorClass::kConflict);
  });
  EXPECT_THAT(local_->endpoints({}), IsEmpty());
  EXPECT_THAT(local_->attachments(), IsEmpty());
  EXPECT_THAT(local_->legs(), SizeIs(1));
}

TEST_F(GwbridgeTest, ANamespaceThatIsGoneHasNoLeg) {
  EXPECT_TRUE(lead("/a", true).ok());
  local_->on_endpoint_gone(kernel_.state.endpoints[0]->desired.id, "it was removed");
  loop_.run();
  EXPECT_THAT(led(), IsEmpty());
  EXPECT_THAT(disk_.endpoints, IsEmpty());
}

TEST_F(GwbridgeTest, ClosingTakesEverythingAwayAtOnce) {
  EXPECT_TRUE(lead("/a", true).ok());
  bool closed = false;
  local_->gwbridge().close([&] { closed = true; });
  loop_.run();
  EXPECT_TRUE(closed);
  EXPECT_THAT(kernel_.state.endpoints, IsEmpty());
  EXPECT_THAT(*kernel_.state.networks, IsEmpty());
  EXPECT_THAT(disk_.networks.networks, SizeIs(kPredefined.size()));
}

}  // namespace
}  // namespace shoal::worker
