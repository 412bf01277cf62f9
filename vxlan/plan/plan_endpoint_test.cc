// Tests which settings of an interface belong to the workload or to another runtime.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

#include "vxlan/plan/kernel_model.h"
#include "vxlan/plan/plan.h"
#include "vxlan/plan/plan_handover.h"

namespace shoal::vxlan {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

Prefix cidr(const char* text) { return *Prefix::parse(text); }

std::vector<std::string> explained(const Plan& plan) {
  std::vector<std::string> lines;
  for (const Op& op : plan) lines.push_back(explain(op));
  return lines;
}

class EndpointPlan : public ::testing::Test {
 protected:
  EndpointPlan() {
    kernel_.add(Place::kOverlay, {.name = "br0", .kind = LinkKind::kBridge});
    wanted_.id = EndpointId(std::string(kIdLength, 'e'));
    wanted_.mac = Mac({2, 0, 0, 0, 0, 7});
    wanted_.mtu = 1450;
    wanted_.addresses = {cidr("10.0.1.7/24"), cidr("fd01::7/64")};
    wanted_.subnets = {cidr("10.0.1.0/24"), cidr("10.0.2.0/24"), cidr("fd01::/64")};
  }

  Link& eth0() { return *kernel_.find(Place::kEndpoint, "eth0"); }
  Link& port() { return *kernel_.find(Place::kOverlay, port_name(wanted_.id)); }

  KernelModel kernel_;
  DesiredEndpoint wanted_;
};

// No plan here is told the MTU that was applied before, as after a restart. Nor is there a record
// of what Shoal has provided, as for an endpoint of an older release.
class OwnSettings : public EndpointPlan {
 protected:
  OwnSettings() {
    wanted_.gateways = {cidr("10.0.1.1/32").ip};
    kernel_.apply(plan());
  }

  Plan plan() const { return *plan_endpoint(wanted_, kernel_.observe()); }
  uint32_t mtu_on_a_network_of(uint32_t mtu) {
    wanted_.mtu = mtu;
    kernel_.apply(plan());
    EXPECT_THAT(explained(plan()), IsEmpty());
    EXPECT_EQ(port().mtu, mtu);
    return eth0().mtu;
  }
};

TEST_F(OwnSettings, ExtraAddressesStayAndLeasedOnesReturn) {
  for (const char* extra : {"10.0.1.200/24", "10.0.1.201/32", "10.0.1.7/32", "fd01::200/64"}) {
    kernel_.inside.addresses.push_back({"eth0", cidr(extra)});
  }
  EXPECT_THAT(explained(plan()), IsEmpty());
  kernel_.inside.addresses[1].prefix = cidr("fd01::7/128");
  kernel_.inside.addresses.erase(kernel_.inside.addresses.begin());
  EXPECT_THAT(explained(plan()), ElementsAre("add the address 10.0.1.7/24 to eth0",
                                             "remove the address fd01::7/128 from eth0",
                                             "add the address fd01::7/64 to eth0"));
}

TEST_F(OwnSettings, AReplacedRouteReturnsOnlyAfterItsReplacement) {
  for (Route& route : kernel_.inside.routes) route = {"tun0", route.destination, {}, false};
  EXPECT_THAT(explained(plan()), IsEmpty());
  kernel_.inside.routes.pop_back();
  EXPECT_THAT(explained(plan()), ElementsAre(HasSubstr("0.0.0.0/0 via 10.0.1.1")));
}

TEST_F(OwnSettings, TheMtuFollowsTheNetworkUnlessTheWorkloadLowersIt) {
  for (const uint32_t mtu : {1400U, 1450U, 8950U, 1450U}) EXPECT_EQ(mtu_on_a_network_of(mtu), mtu);
  eth0().mtu = 9000;
  EXPECT_EQ(mtu_on_a_network_of(1450), 1450U);
  eth0().mtu = 1350;
  EXPECT_THAT(explained(plan()), IsEmpty());
  for (const uint32_t mtu : {8950U, 1400U, 1350U, 1450U, 1300U, 1290U, 1320U, 1450U}) {
    EXPECT_EQ(mtu_on_a_network_of(mtu), std::min(mtu, 1350U));
  }
  EXPECT_EQ(port().alias, endpoint_alias(wanted_.id));
  eth0().mtu = 1450;
  EXPECT_EQ(mtu_on_a_network_of(8950), 8950U) << "the workload has given up its own MTU";
}

TEST_F(OwnSettings, AnInterruptedChangeOfTheMtuIsNotTheWorkloads) {
  for (const uint32_t own : {0U, 1350U}) {
    for (const auto& [from, to] : {std::pair(1450U, 1300U), std::pair(1300U, 1400U)}) {
      mtu_on_a_network_of(1450);
      eth0().mtu = own != 0 ? own : 1450;
      mtu_on_a_network_of(from);
      wanted_.mtu = to;
      const Plan whole = plan();
      ASSERT_EQ(whole.size(), 2U);
      kernel_.apply({whole[0]});
      EXPECT_EQ(mtu_on_a_network_of(8950), own != 0 ? own : 8950) << from << " to " << to;
    }
  }
}

TEST_F(OwnSettings, ADamagedPortDoesNotChangeWhoseMtuItIs) {
  for (const uint32_t damaged : {600U, 9000U}) {
    eth0().mtu = 1400;
    port().mtu = damaged;
    kernel_.apply(*plan_endpoint(wanted_, kernel_.observe(), 1450));
    EXPECT_EQ(eth0().mtu, 1400U);
    EXPECT_EQ(port().mtu, 1450U);
  }
}

TEST_F(OwnSettings, AnMtuBelowTheMinimumOfIpv6GoesWithoutIpv6) {
  eth0().mtu = 1200;
  eth0().inet6.reset();
  kernel_.inside.addresses.pop_back();
  EXPECT_THAT(explained(plan()), IsEmpty());
  eth0().mtu = 1300;
  eth0().inet6 = Inet6Config{};
  EXPECT_THAT(explained(plan()), ElementsAre("add the address fd01::7/64 to eth0"));
}

TEST_F(OwnSettings, Ipv6SysctlsStayUnlessTheyBlockALease) {
  eth0().inet6 = Inet6Config{false, true};
  EXPECT_THAT(explained(plan()), IsEmpty());
  eth0().inet6->disabled = true;
  EXPECT_THAT(explained(plan()), ElementsAre(HasSubstr("IPv6 on")));
  wanted_.addresses.pop_back();
  eth0().inet6->disabled = false;
  EXPECT_THAT(explained(plan()), IsEmpty());
}

TEST_F(OwnSettings, Ipv6StaysOffIfTheWorkloadDisablesItEverywhere) {
  kernel_.add(Place::kEndpoint, {.name = "lo", .inet6 = Inet6Config{true, true}});
  eth0().inet6->disabled = true;
  kernel_.inside.addresses.pop_back();
  EXPECT_THAT(explained(plan()), IsEmpty());
  eth0().inet6->disabled = false;
  EXPECT_THAT(explained(plan()), ElementsAre("add the address fd01::7/64 to eth0"));
}

TEST_F(OwnSettings, AnInterfaceInTheWorkloadsBridgeNeedsNoAddress) {
  eth0().port = PortConfig{"vms"};
  kernel_.inside.addresses.clear();
  kernel_.inside.routes.clear();
  EXPECT_THAT(explained(plan()), IsEmpty());
}

TEST_F(OwnSettings, AChangedAliasDoesNotCostTheInterface) {
  eth0().alias = "uplink";
  EXPECT_THAT(explained(plan()), ElementsAre(HasSubstr("set eth0: alias shoal:")));
}

class WorkloadChanges : public EndpointPlan {
 protected:
  WorkloadChanges() {
    wanted_.port.learning = true;
    wanted_.ifname = "eth0";
    wanted_.gateways = {cidr("10.0.1.1/32").ip, cidr("fd01::1/128").ip};
    kernel_.add(Place::kEndpoint, {.name = "lo", .kind = LinkKind::kLoopback});
    other_ = wanted_;
    other_.id = EndpointId(std::string(kIdLength, 'f'));
    other_.ifname = "eth1";
    other_.addresses = {cidr("10.0.9.7/24")};
    other_.subnets.clear();
    other_.gateways = {cidr("10.0.9.1/32").ip};
    pass(wanted_);
  }

  // Does what the worker does. It applies at most `max_ops` operations, as if it then died.
  std::vector<std::string> pass(const DesiredEndpoint& wanted, size_t max_ops = 99) {
    Provided provided{parse_provisions(stored_), {}, std::exchange(edits_, {}), process_};
    provided.review(wanted_.id, kernel_.inside);
    Plan plan = *plan_endpoint(wanted, kernel_.observe(), 0, &provided);
    if (plan.size() > max_ops) {
      plan.resize(max_ops);
    } else {
      provided.done.merge(provided.planned);
    }
    kernel_.apply(plan);
    stored_ = to_text(provided.done);
    return explained(plan);
  }
  std::vector<std::string> routes() const {
    std::vector<std::string> out;
    for (const Route& route : kernel_.inside.routes) {
      if (route.ours) out.push_back(route.destination.str() + " " + route.link);
    }
    std::ranges::sort(out);
    return out;
  }
  void delete_route(const char* destination) {
    std::erase_if(kernel_.inside.routes,
                  [&](const Route& route) { return route.destination == cidr(destination); });
  }
  void delete_interface() { kernel_.remove(Place::kEndpoint, eth0().index); }

  DesiredEndpoint other_;
  RouteEdits edits_;
  std::string stored_;
  std::string process_;
};

TEST_F(WorkloadChanges, AllOfThemStay) {
  kernel_.inside.addresses.clear();
  kernel_.set_down(Place::kEndpoint, *kernel_.find(Place::kEndpoint, "lo"));
  kernel_.set_down(Place::kEndpoint, eth0());
  eth0().mac = Mac({2, 7, 7, 7, 7, 7});
  eth0().mtu = 9000;
  eth0().inet6 = Inet6Config{true, true};
  eth0().name = "mine";
  EXPECT_THAT(pass(wanted_), IsEmpty());
  kernel_.find(Place::kEndpoint, "mine")->up = true;
  EXPECT_THAT(pass(wanted_), IsEmpty());
  pass(other_);
  EXPECT_FALSE(kernel_.find(Place::kEndpoint, "lo")->up);
}

TEST_F(WorkloadChanges, AnOverlayRestoresTheMacAndItsMtu) {
  wanted_.port.learning = false;
  eth0().mac = Mac({2, 7, 7, 7, 7, 7});
  eth0().mtu = 9000;
  pass(wanted_);
  EXPECT_EQ(std::pair(eth0().mac, eth0().mtu), std::pair(wanted_.mac, 1450U));
}

TEST_F(WorkloadChanges, ARepairThatIsInterruptedAnywhereRestoresNoRemovedRoute) {
  delete_route("0.0.0.0/0");
  delete_route("10.0.2.0/24");
  pass(wanted_);
  for (size_t ops = 0; ops < 10; ++ops) {
    delete_interface();
    pass(wanted_, ops);
    pass(wanted_);
    EXPECT_THAT(routes(), ElementsAre("::/0 eth0")) << ops;
    EXPECT_EQ(kernel_.inside.addresses.size(), 2U) << ops;
    EXPECT_TRUE(eth0().up) << ops;
  }
}

TEST_F(WorkloadChanges, OnlyANotificationShowsARouteThatWentJustBeforeItsInterface) {
  edits_.deleted = {cidr("::/0")};
  delete_interface();
  pass(wanted_);
  EXPECT_THAT(routes(), ElementsAre("0.0.0.0/0 eth0", "10.0.2.0/24 eth0"));
}

TEST_F(WorkloadChanges, AReplacedDefaultRouteIsWithdrawn) {
  edits_.replaced = {cidr("0.0.0.0/0")};
  pass(wanted_);
  EXPECT_THAT(pass(wanted_), IsEmpty());
  EXPECT_THAT(routes(), ElementsAre("10.0.2.0/24 eth0", "::/0 eth0"));
}

TEST_F(WorkloadChanges, TheDefaultRouteMovesUnlessItWasRemoved) {
  DesiredEndpoint demoted = wanted_;
  demoted.gateways.clear();
  pass(other_);
  pass(demoted);
  EXPECT_THAT(routes(), ElementsAre("0.0.0.0/0 eth1", "10.0.2.0/24 eth0"));
  EXPECT_THAT(pass(wanted_), IsEmpty()) << "the subnets' routes are missing";
  for (const char* subnet : {"10.0.1.0/24", "fd01::/64"}) {
    kernel_.inside.routes.push_back({"eth0", cidr(subnet), {}, false});
  }
  pass(wanted_);
  EXPECT_THAT(routes(), ElementsAre("0.0.0.0/0 eth0", "10.0.2.0/24 eth0", "::/0 eth0"));
  delete_route("0.0.0.0/0");
  kernel_.remove(Place::kEndpoint, kernel_.find(Place::kEndpoint, "eth1")->index);
  pass(other_);
  pass(demoted);
  EXPECT_THAT(routes(), ElementsAre("10.0.2.0/24 eth0"));
}

TEST_F(WorkloadChanges, Ipv6ReturnsWithTheNetworksMtu) {
  wanted_.mtu = 1200;
  pass(wanted_);
  kernel_.inside.addresses.pop_back();
  delete_route("::/0");
  EXPECT_THAT(pass(wanted_), IsEmpty());
  wanted_.mtu = 1450;
  pass(wanted_);
  EXPECT_EQ(kernel_.inside.addresses.size(), 2U);
  EXPECT_THAT(routes(), ElementsAre("0.0.0.0/0 eth0", "10.0.2.0/24 eth0", "::/0 eth0"));
}

TEST_F(WorkloadChanges, AnEndpointOfAnOlderReleaseIsAdoptedWithItsReplacedRoute) {
  stored_ = "unreadable\n";
  delete_route("0.0.0.0/0");
  kernel_.inside.routes.push_back({"tun0", cidr("0.0.0.0/0"), {}, false});
  EXPECT_THAT(pass(wanted_), IsEmpty());
  delete_route("0.0.0.0/0");
  EXPECT_THAT(pass(wanted_), IsEmpty());
}

TEST_F(WorkloadChanges, ANewNamespaceWithTheSameInodeInheritsNothing) {
  delete_route("0.0.0.0/0");
  pass(wanted_);
  delete_interface();
  pass(other_);
  EXPECT_THAT(routes(), ElementsAre("0.0.0.0/0 eth1"));
}

TEST_F(WorkloadChanges, OnlyTheSameProcessKeepsItsRemovedRoutesAfterItsLastEndpoint) {
  const auto reconnect_as = [this](const char* process) {
    Provided provided{parse_provisions(stored_), {}, {}, process_};
    provided.forget(wanted_.id);
    stored_ = to_text(provided.done);
    delete_interface();
    process_ = process;
    pass(wanted_);
  };
  process_ = "7-100";
  delete_route("0.0.0.0/0");
  delete_route("10.0.2.0/24");
  pass(wanted_);
  reconnect_as("7-100");
  EXPECT_THAT(routes(), ElementsAre("::/0 eth0"));
  reconnect_as("7-200");
  EXPECT_THAT(routes(), ElementsAre("0.0.0.0/0 eth0", "10.0.2.0/24 eth0", "::/0 eth0"));
}

TEST_F(WorkloadChanges, ARemovedRouteWithoutAnyEndpointIsForgotten) {
  delete_interface();
  stored_ = to_text({{Provision::Kind::kRemoved, {}, cidr("0.0.0.0/0")}});
  pass(other_);
  EXPECT_THAT(routes(), ElementsAre("0.0.0.0/0 eth1"));
}

class HandedOver : public EndpointPlan {
 protected:
  HandedOver() {
    wanted_.gso_max_size = 60'000;
    kernel_.apply(plan(false));
  }

  Plan plan(bool in_container) const {
    return plan_handover(wanted_, kernel_.observe(), in_container);
  }
  // Does what dockerd does, except for adding the IPv6 address and setting the link up.
  void configure() {
    kernel_.inside.links[0].name = "eth0";
    eth0().inet6 = Inet6Config{false, true};
    kernel_.inside.addresses = {{"eth0", wanted_.addresses[0]}};
    kernel_.add(Place::kEndpoint, {.name = "lo", .inet6 = Inet6Config{true, true}});
  }
};

TEST_F(HandedOver, WaitsDownAndWithoutAddressesOrShoalsMark) {
  const Link& end = kernel_.inside.links.at(0);
  EXPECT_EQ(end.name, handover_name(wanted_.id));
  EXPECT_EQ(std::tuple(end.mac, end.mtu, end.gso_max_size, end.up),
            std::tuple(wanted_.mac, 1450U, 60'000U, false));
  EXPECT_FALSE(carries_mark(end));
  EXPECT_THAT(kernel_.inside.addresses, IsEmpty());
  EXPECT_TRUE(port().up);
  EXPECT_THAT(kernel_.overlay.fdb, ElementsAre(Fdb{port().name, wanted_.mac, {}}));
  EXPECT_THAT(explained(plan(false)), IsEmpty());
}

TEST_F(HandedOver, IsCompletedOnlyOnceItIsUpInTheContainer) {
  configure();
  EXPECT_THAT(explained(plan(true)), IsEmpty());
  eth0().up = true;
  EXPECT_THAT(explained(plan(false)), IsEmpty());
  const Plan rest = plan(true);
  ASSERT_THAT(explained(rest), ElementsAre("add the address fd01::7/64 to eth0",
                                           "add the route to 10.0.2.0/24 dev eth0"));
  EXPECT_TRUE(std::get<PutRoute>(rest.back().action).fallback);
  kernel_.apply(rest);
  EXPECT_THAT(explained(plan(true)), IsEmpty());
}

TEST_F(HandedOver, Ipv6StaysOffIfTheContainerHasDisabledIt) {
  configure();
  eth0().up = true;
  eth0().inet6 = Inet6Config{true, true};
  EXPECT_THAT(explained(plan(true)), ElementsAre("add the route to 10.0.2.0/24 dev eth0"));
}

TEST_F(HandedOver, Ipv6GoesOffIfTheRuntimeHasAddedAnAddressThatTheEndpointGaveUp) {
  configure();
  eth0().up = true;
  kernel_.inside.addresses.push_back({"eth0", wanted_.addresses[1]});
  EXPECT_THAT(explained(plan(true)), ElementsAre("add the route to 10.0.2.0/24 dev eth0"));
  wanted_.addresses.pop_back();
  const Plan rest = plan(true);
  ASSERT_EQ(rest.size(), 2U);
  EXPECT_TRUE(std::get<SetLink>(rest.back().action).inet6.value_or(Inet6Config()).disabled);
  kernel_.inside.addresses.back().prefix = cidr("2001:db8::7/64");
  EXPECT_EQ(plan(true).size(), 1U) << "this address is the workload's own";
}

TEST_F(HandedOver, ANewMtuWaitsUntilTheInterfaceIsFound) {
  configure();
  wanted_.mtu = 1400;
  EXPECT_THAT(explained(plan_handover(wanted_, {.overlay = kernel_.overlay}, false)), IsEmpty());
  for (const uint32_t mtu : {1400U, 1450U}) {
    wanted_.mtu = mtu;
    kernel_.apply(plan(true));
    EXPECT_EQ(std::pair(eth0().mtu, port().mtu), std::pair(mtu, mtu));
  }
}

}  // namespace
}  // namespace shoal::vxlan
