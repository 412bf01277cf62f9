#include "worker/host/local/local_networks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "worker/host/local/local_networks_fixture.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

TEST_F(LocalNetworksTest, ANetworkIsOnDiskAndInTheKernelWhenItIsAnswered) {
  const auto shop = create("shop");
  ASSERT_TRUE(shop.ok()) << shop.error().message;
  EXPECT_THAT(users(disk_.networks.networks), ElementsAre(*shop));
  ASSERT_THAT(*kernel_.state.networks, SizeIs(1));
  EXPECT_EQ(kernel_.state.networks->front().network, shop->id);
  EXPECT_TRUE(remove("shop").ok());
  EXPECT_THAT(users(disk_.networks.networks), IsEmpty());
  EXPECT_THAT(*kernel_.state.networks, IsEmpty());
}

TEST_F(LocalNetworksTest, ATemplateIsOnDiskAndNowhereElse) {
  const auto make = [this](const std::string& name, bool config_only, const std::string& from) {
    manager::NetworkSpec spec;
    spec.name = name;
    spec.driver = "bridge";
    spec.config_only = config_only;
    spec.config_from = from;
    if (config_only) spec.options["com.docker.network.driver.mtu"] = "1400";
    Result<manager::Network> out = internal_error("no answer");
    local_->create(spec, [&](Result<manager::Network> made) { out = std::move(made); });
    loop_.run();
    return out;
  };
  settings_.default_options["bridge"] = {
      {"com.docker.network.driver.mtu", "1300"},
      {"com.docker.network.container_iface_prefix", "lan"},
  };
  start();
  const auto config = make("config", true, "");
  ASSERT_TRUE(config.ok()) << config.error().message;
  EXPECT_EQ(config->spec.options.size(), 1U) << "defaults are of those who are made from it";
  start();
  EXPECT_THAT(*kernel_.state.networks, IsEmpty());
  EXPECT_THAT(users(disk_.networks.networks), ElementsAre(*config));
  EXPECT_THAT(attach("config", "web", "/web").error().message,
              HasSubstr("attach to config-only network"));
  const auto shop = make("shop", false, "config");
  ASSERT_TRUE(shop.ok()) << shop.error().message;
  EXPECT_EQ(shop->spec.options.at("com.docker.network.driver.mtu"), "1400");
  EXPECT_EQ(shop->spec.options.at("com.docker.network.container_iface_prefix"), "lan");
  EXPECT_EQ(attach("shop", "web", "/web")->mtu, 1400U);
  start();
  EXPECT_EQ(remove("config").error().code, ErrorClass::kConflict);
  EXPECT_TRUE(detach("shop", "web").ok());
  EXPECT_TRUE(remove("shop").ok());
  EXPECT_TRUE(remove("config").ok());
  EXPECT_THAT(users(disk_.networks.networks), IsEmpty());
}

TEST_F(LocalNetworksTest, WhatTheKernelRefusesIsUndone) {
  kernel_.network_error = already_exists("the name is taken");
  EXPECT_EQ(create("shop").error().code, ErrorClass::kAlreadyExists);
  EXPECT_THAT(users(disk_.networks.networks), IsEmpty());
  EXPECT_THAT(*kernel_.state.networks, IsEmpty());
  kernel_.network_error.reset();
  ASSERT_TRUE(create("shop").ok());
  kernel_.endpoint_error = internal_error("no veth");
  EXPECT_EQ(attach("shop", "web", "/web").error().message, "no veth");
  EXPECT_THAT(kernel_.state.endpoints, IsEmpty());
  EXPECT_THAT(disk_.endpoints, IsEmpty());
  EXPECT_THAT(resolvers_.served, IsEmpty());
  EXPECT_TRUE(remove("shop").ok()) << "the lease was given back";
}

TEST_F(LocalNetworksTest, ADiskThatRefusesChangesNothing) {
  disk_.error = resource_exhausted("the disk is full");
  EXPECT_EQ(create("shop").error().code, ErrorClass::kResourceExhausted);
  EXPECT_THAT(local_->book().networks(), SizeIs(kPredefined.size()));
  disk_.error.reset();
  ASSERT_TRUE(create("shop").ok());
  disk_.error = resource_exhausted("the disk is full");
  EXPECT_EQ(attach("shop", "web", "/web").error().code, ErrorClass::kResourceExhausted);
  EXPECT_EQ(remove("shop").error().code, ErrorClass::kResourceExhausted);
  EXPECT_THAT(local_->book().networks(), SizeIs(kPredefined.size() + 1)) << "nor is it removed";
}

TEST_F(LocalNetworksTest, TheClusterIsAvoided) {
  cluster_subnets_ = {*Prefix::parse("172.17.0.0/16")};
  kernel_.routes = {*Prefix::parse("172.18.0.0/24")};
  EXPECT_EQ(create("shop")->subnets.at(0).prefix.str(), "172.19.0.0/16");
  EXPECT_EQ(create("overlay-net").error().code, ErrorClass::kAlreadyExists);
}

TEST_F(LocalNetworksTest, AnAttachIsWrittenDownBeforeTheKernelAndAfter) {
  ASSERT_TRUE(create("shop").ok());
  const auto web = attach("shop", "web", "/web");
  ASSERT_TRUE(web.ok()) << web.error().message;
  EXPECT_EQ(web->ifname, "eth0");
  ASSERT_THAT(disk_.history, SizeIs(2));
  EXPECT_EQ(disk_.history[0].phase, Attachment::Phase::kIntent);
  EXPECT_EQ(disk_.history[1].phase, Attachment::Phase::kAttached);
  EXPECT_THAT(resolvers_.served, SizeIs(1));
  EXPECT_EQ(resolvers_.names().size(), 1U);
  EXPECT_EQ(attach("shop", "web", "/web")->endpoint, web->endpoint) << "asked again";
  EXPECT_EQ(attach("shop", "www", "/web").error().code, ErrorClass::kAlreadyExists);
  EXPECT_EQ(attach("shop", "web", "/gone").error().code, ErrorClass::kNotFound);
  EXPECT_EQ(remove("shop").error().code, ErrorClass::kConflict);
  EXPECT_TRUE(detach("", "web").ok());
  EXPECT_THAT(kernel_.state.endpoints, IsEmpty());
  EXPECT_THAT(resolvers_.served, IsEmpty());
  EXPECT_EQ(resolvers_.names().size(), 0U);
  EXPECT_EQ(detach("shop", "web").error().code, ErrorClass::kNotFound);
  EXPECT_TRUE(remove("shop").ok());
}

TEST_F(LocalNetworksTest, TheFirstNetworkWithAWayOutIsTheWayOut) {
  ASSERT_TRUE(create("inside", true).ok());
  ASSERT_TRUE(create("front").ok());
  ASSERT_TRUE(create("back").ok());
  const EndpointId inside = attach("inside", "web", "/web")->endpoint.id;
  loop_.advance(std::chrono::seconds(1));
  const EndpointId front = attach("front", "web", "/web")->endpoint.id;
  loop_.advance(std::chrono::seconds(1));
  const EndpointId back = attach("back", "web", "/web")->endpoint.id;
  EXPECT_THAT(desired(inside)->gateways, IsEmpty());
  EXPECT_THAT(desired(front)->gateways, SizeIs(1));
  EXPECT_THAT(desired(back)->gateways, IsEmpty());
  EXPECT_TRUE(detach("front", "web").ok());
  EXPECT_THAT(desired(back)->gateways, SizeIs(1));
}

TEST_F(LocalNetworksTest, TheHighestPriorityIsTheWayOutUntilItLeaves) {
  for (const char* name : {"inside", "front", "back", "side"}) {
    ASSERT_TRUE(create(name, std::string_view(name) == "inside").ok());
  }
  const auto put = [&](const std::string& network, int32_t priority) {
    manager::EndpointSpec spec;
    spec.gateway_priority = priority;
    loop_.advance(std::chrono::seconds(1));
    const auto attached = attach_with(network, "web", "/web", spec);
    EXPECT_TRUE(attached.ok());
    return attached->endpoint.id;
  };
  const EndpointId front = put("front", 0);
  EXPECT_THAT(desired(front)->gateways, SizeIs(1));
  const EndpointId back = put("back", 5);
  EXPECT_THAT(desired(front)->gateways, IsEmpty());
  EXPECT_THAT(desired(back)->gateways, SizeIs(1));
  const EndpointId side = put("side", 5);
  const EndpointId inside = put("inside", 100);
  EXPECT_THAT(desired(inside)->gateways, IsEmpty()) << "it leads nowhere";
  EXPECT_THAT(desired(back)->gateways, SizeIs(1)) << "the first of equals stays";
  start();
  EXPECT_THAT(desired(back)->gateways, SizeIs(1));
  EXPECT_TRUE(detach("back", "web").ok());
  EXPECT_THAT(desired(side)->gateways, SizeIs(1));
  EXPECT_TRUE(detach("side", "web").ok());
  EXPECT_THAT(desired(front)->gateways, SizeIs(1));
}

TEST_F(LocalNetworksTest, AnEndpointsOptionsReachItsInterface) {
  ASSERT_TRUE(create("shop").ok());
  manager::EndpointSpec spec;
  spec.driver_options["com.docker.network.endpoint.ifname"] = "lan0";
  spec.driver_options["com.docker.network.endpoint.sysctls"] = "net.ipv4.conf.IFNAME.forwarding=1";
  const auto web = attach_with("shop", "web", "/web", spec);
  ASSERT_TRUE(web.ok()) << web.error().message;
  EXPECT_EQ(desired(web->endpoint.id)->ifname, "lan0");
  EXPECT_THAT(desired(web->endpoint.id)->sysctls,
              ElementsAre(vxlan::LinkSysctl{"ipv4", "conf", "forwarding", "1"}));
  spec.driver_options["com.docker.network.endpoint.sysctls"] = "net.ipv4.ip_forward=1";
  EXPECT_EQ(attach_with("shop", "bad", "/bad", spec).error().code, ErrorClass::kInvalidArgument);
  EXPECT_THAT(local_->attachments(), SizeIs(1));
}

TEST_F(LocalNetworksTest, AStartRestoresAndUndoes) {
  ASSERT_TRUE(create("shop").ok());
  const Attached web = *attach("shop", "web", "/web");
  const Attached api = *attach("shop", "api", "/api");
  // It died while api was on its way, and its network came back without the stray one's.
  disk_.endpoints.at(api.endpoint.id).phase = Attachment::Phase::kIntent;
  Attachment stray = disk_.endpoints.at(web.endpoint.id);
  stray.endpoint.id = EndpointId("sssssssssssssssssssssssss");
  stray.endpoint.network_id = NetworkId("xxxxxxxxxxxxxxxxxxxxxxxxx");
  disk_.endpoints.emplace(stray.endpoint.id, stray);
  const Prefix pool = disk_.networks.pool_v6;
  local_.reset();
  start();
  ASSERT_THAT(kernel_.state.endpoints, SizeIs(1));
  EXPECT_EQ(kernel_.state.endpoints[0]->desired.id, web.endpoint.id);
  EXPECT_THAT(kernel_.state.departed, SizeIs(2));
  EXPECT_THAT(disk_.endpoints, SizeIs(1));
  EXPECT_EQ(disk_.networks.pool_v6, pool) << "drawn once";
  EXPECT_EQ(attach("shop", "web", "/web")->endpoint.addresses, web.endpoint.addresses);
  EXPECT_TRUE(attach("shop", "api", "/api").ok());
}

TEST_F(LocalNetworksTest, WhatIsLeftOfADetachedEndpointIsRememberedUntilItIsGone) {
  ASSERT_TRUE(create("shop").ok());
  const EndpointId web = attach("shop", "web", "/web")->endpoint.id;
  kernel_.departs = false;
  EXPECT_TRUE(detach("shop", "web").ok()) << "it is answered at once";
  ASSERT_TRUE(disk_.endpoints.contains(web));
  EXPECT_EQ(disk_.endpoints.at(web).phase, Attachment::Phase::kIntent);
  // A crash: the next daemon has it taken out again.
  local_.reset();
  start();
  ASSERT_THAT(kernel_.state.departed, SizeIs(1));
  EXPECT_EQ(kernel_.state.departed[0].id, web);
  EXPECT_TRUE(attach("shop", "web", "/web").ok()) << "the next does not wait for it";
  EXPECT_THAT(disk_.endpoints, SizeIs(2));
  kernel_.tell_departed();
  loop_.run();
  EXPECT_THAT(disk_.endpoints, SizeIs(1));
  EXPECT_FALSE(disk_.endpoints.contains(web));
}

TEST_F(LocalNetworksTest, WhatDidNotChangeIsTheSameObjectInTheNextState) {
  ASSERT_TRUE(create("shop").ok());
  const EndpointId web = attach("shop", "web", "/web")->endpoint.id;
  const HostState before = kernel_.state;
  const EndpointId api = attach("shop", "api", "/api")->endpoint.id;
  EXPECT_EQ(kernel_.state.networks, before.networks);
  EXPECT_EQ(kernel_.state.endpoint(web), before.endpoint(web));
  EXPECT_NE(kernel_.state.endpoint(api), nullptr);
  EXPECT_TRUE(
      std::is_sorted(kernel_.state.endpoints.begin(), kernel_.state.endpoints.end(),
                     [](const auto& a, const auto& b) { return a->desired.id < b->desired.id; }));
}

TEST_F(LocalNetworksTest, ANameWinsOverTheBeginningOfAnotherId) {
  ASSERT_TRUE(create("shop").ok());
  const std::string id = attach("shop", "web", "/web")->endpoint.id.str();
  for (size_t length = 1; length < 4; ++length) {
    const std::string name = id.substr(0, length);
    ASSERT_TRUE(attach("shop", name, "/" + name).ok());
    EXPECT_EQ(local_->find_endpoint("shop", name)->spec.name, name);
  }
  EXPECT_EQ(local_->find_endpoint("", id.substr(0, 12))->spec.name, "web");
  EXPECT_EQ(local_->find_endpoint("", "").error().code, ErrorClass::kNotFound);
}

TEST_F(LocalNetworksTest, AnEndpointWhoseNamespaceIsGoneIsTakenOut) {
  ASSERT_TRUE(create("shop").ok());
  const EndpointId web = attach("shop", "web", "/web")->endpoint.id;
  local_->on_endpoint_gone(web, "process 7 ended");
  local_->on_endpoint_gone(web, "told twice");
  loop_.run();
  EXPECT_THAT(kernel_.state.endpoints, IsEmpty());
  EXPECT_THAT(disk_.endpoints, IsEmpty());
  EXPECT_TRUE(attach("shop", "web", "/web2").ok()) << "its name is free";
}

TEST_F(LocalNetworksTest, ManyAtOnceInOneNamespaceHaveTheirTurns) {
  ASSERT_TRUE(create("a").ok());
  ASSERT_TRUE(create("b").ok());
  int attached = 0;
  for (const char* network : {"a", "b"}) {
    AttachRequest request;
    request.network = network;
    request.space.path = "/web";
    request.spec.name = "web";
    local_->attach(request, [&](const Result<Attached>& done) { attached += done.ok() ? 1 : 0; });
  }
  loop_.run();
  EXPECT_EQ(attached, 2);
  ASSERT_THAT(resolvers_.served, SizeIs(1));
  EXPECT_THAT(resolvers_.served.begin()->second.networks, SizeIs(2));
}

TEST_F(LocalNetworksTest, WhatIsUnderWayIsAnsweredAtTheEnd) {
  ASSERT_TRUE(create("shop").ok());
  AttachRequest request;
  request.network = "shop";
  request.space.path = "/web";
  request.spec.name = "web";
  std::optional<ErrorClass> answer;
  local_->attach(request, [&](const Result<Attached>& done) { answer = done.error().code; });
  local_->stop();
  EXPECT_EQ(answer, ErrorClass::kUnavailable);
  loop_.run();
}

TEST_F(LocalNetworksTest, WhatEndpointsWantOfNamesIsToldToTheirResolver) {
  ASSERT_TRUE(create("shop").ok());
  ASSERT_TRUE(create("vault").ok());
  const auto ask = [this](const std::string& network, manager::NameSettings names) {
    AttachRequest request;
    request.network = network;
    request.space.path = "/web";
    request.spec.name = "web";
    request.spec.names = std::move(names);
    local_->attach(request, [](const Result<Attached>& done) { EXPECT_TRUE(done.ok()); });
    loop_.run();
  };
  ask("shop", {.hostname = "web1", .links = {"db"}});
  ask("vault", {.search = {"corp.example"}});
  ASSERT_THAT(resolvers_.served, SizeIs(1));
  const SpaceNames& names = resolvers_.served.begin()->second.names;
  EXPECT_EQ(names.hostname, "web1");
  EXPECT_THAT(names.resolver.links, SizeIs(1));
  EXPECT_THAT(names.search, ElementsAre("corp.example"));
  dns::Answer answer;
  const std::vector<NetworkId> networks = {local_->book().find_network("shop").value()->id};
  EXPECT_EQ(
      resolvers_.names().lookup(networks, *dns::Name::from_text("web1"), true, false, 0, answer),
      dns::Found::kAnswer)
      << "the hostname is one of its names";
  EXPECT_TRUE(detach("shop", "web").ok());
  EXPECT_THAT(names.resolver.links, IsEmpty());
}

// A server that stops waits for every answer.
TEST_F(LocalNetworksTest, WhateverIsUnderWayIsAnsweredAtTheEnd) {
  ASSERT_TRUE(create("shop").ok());
  ASSERT_TRUE(create("old").ok());
  ASSERT_TRUE(attach("shop", "web", "/web").ok());
  std::vector<ErrorClass> answers;
  const auto note = [&](const auto& answer) { answers.push_back(answer.error().code); };
  manager::NetworkSpec spec;
  spec.name = "new";
  spec.driver = "bridge";
  local_->create(spec, note);
  local_->remove("old", note);
  local_->detach("shop", "web", note);
  EXPECT_TRUE(answers.empty());
  local_->stop();
  EXPECT_THAT(answers, ElementsAre(ErrorClass::kDeadlineExceeded, ErrorClass::kDeadlineExceeded,
                                   ErrorClass::kDeadlineExceeded))
      << "each may have happened";
  loop_.run();
  EXPECT_EQ(answers.size(), 3U) << "once each";
}

TEST_F(LocalNetworksTest, PublishedPortsAreHeldLedWrittenDownAndGivenBack) {
  ASSERT_TRUE(create("shop").ok());
  const auto web = attach("shop", "web", "/web", {"8080:80", "9000-9009:9000-9009/udp"});
  ASSERT_TRUE(web.ok()) << web.error().message;
  EXPECT_THAT(web->endpoint.ports,
              ElementsAre("0.0.0.0:8080:80/tcp", "0.0.0.0:9000-9009:9000-9009/udp"));
  const EndpointId id = web->endpoint.id;
  EXPECT_THAT(host_ports_.held.at(id), SizeIs(2));
  EXPECT_EQ(disk_.endpoints.at(id).endpoint.ports, web->endpoint.ports);
  const auto& led = kernel_.state.endpoint(id)->ports;
  ASSERT_THAT(led, SizeIs(2));
  EXPECT_EQ(led[0], (vxlan::PortForward{6, Ip(), 8080, 8080, web->endpoint.addresses[0].ip, 80}));
  EXPECT_EQ(led[1].last, 9009);
  EXPECT_TRUE(kernel_.state.endpoint(id)->desired.port.hairpin);
  // Asked again; and for others.
  EXPECT_TRUE(attach("shop", "web", "/web", {"8080:80", "9000-9009:9000-9009/udp"}).ok());
  EXPECT_EQ(attach("shop", "web", "/web", {"81"}).error().code, ErrorClass::kAlreadyExists);
  // A daemon that starts holds them again.
  host_ports_.held.clear();
  start();
  EXPECT_THAT(host_ports_.held.at(id), SizeIs(2));
  EXPECT_THAT(kernel_.state.endpoint(id)->ports, SizeIs(2));
  EXPECT_TRUE(detach("shop", "web").ok());
  EXPECT_THAT(host_ports_.held, IsEmpty());
}

TEST_F(LocalNetworksTest, DirectRoutingOpensWhatIsPublished) {
  ASSERT_TRUE(create("shop").ok());
  const auto web = attach("shop", "web", "/web", {"8080:80"});
  ASSERT_TRUE(web.ok()) << web.error().message;
  for (const bool direct : {false, true}) {
    settings_.direct_routing = direct;
    start();
    ASSERT_THAT(*kernel_.state.networks, SizeIs(1));
    EXPECT_EQ(kernel_.state.networks->at(0).rules.trusts_all, direct);
    EXPECT_THAT(kernel_.state.endpoint(web->endpoint.id)->open, SizeIs(direct ? 1 : 0));
  }
}

TEST_F(LocalNetworksTest, PortsThatCannotBePublishedLeaveNothing) {
  ASSERT_TRUE(create("lan", false, "macvlan").ok());
  EXPECT_THAT(attach("lan", "web", "/lan", {"80"}).error().message, HasSubstr("remove -p"));
  EXPECT_THAT(disk_.endpoints, IsEmpty());
  EXPECT_TRUE(attach("lan", "web", "/lan").ok());
  EXPECT_TRUE(detach("lan", "web").ok());
  ASSERT_TRUE(create("shop").ok());
  ASSERT_TRUE(create("vault", true).ok());
  EXPECT_EQ(attach("shop", "web", "/web", {"80:80:80:80"}).error().code,
            ErrorClass::kInvalidArgument);
  EXPECT_THAT(attach("vault", "web", "/web", {"80"}).error().message, HasSubstr("internal"));
  EXPECT_THAT(attach("shop", "web", "/web", {"[::]:80:80/sctp"}).error().message,
              HasSubstr("no IPv6 address"));
  host_ports_.error = already_exists("port 80 is in use by nginx");
  EXPECT_THAT(attach("shop", "web", "/web", {"80:80"}).error().message, HasSubstr("nginx"));
  host_ports_.error.reset();
  kernel_.endpoint_error = internal_error("no rules");
  EXPECT_FALSE(attach("shop", "web", "/web", {"80:80"}).ok());
  EXPECT_THAT(host_ports_.held, IsEmpty());
  EXPECT_THAT(disk_.endpoints, IsEmpty());
  kernel_.endpoint_error.reset();
  EXPECT_TRUE(attach("shop", "web", "/web", {"80:80"}).ok());
}

}  // namespace
}  // namespace shoal::worker
