#include "worker/kernel/uplinks.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

TEST(Uplinks, LinksToOtherHostsAreToldFromThoseOfWorkloads) {
  using enum vxlan::LinkKind;
  struct Case {
    vxlan::Link link;
    std::vector<vxlan::Link> ports;
    const char* route;
    bool uplink;
  };
  const vxlan::Link card{"enp3s0", kOther};
  const vxlan::Link container{"veth1a2b3c4", kVeth};
  const vxlan::Link machine{"tap100i0", kTun};
  const std::vector<Case> cases = {
      {{"eth1", kVeth}, {}, nullptr, true},
      {{"veth1", kVeth}, {}, "172.31.9.0/24", true},
      {{"veth1", kVeth}, {}, "192.0.2.7/32", true},
      {{"data0", kMacvlan}, {}, nullptr, true},
      {{"data0", kIpvlan}, {}, nullptr, true},
      {{"vmbr1", kBridge}, {card, machine, container}, nullptr, true},
      {{"br1", kBridge}, {{"eth1", kVeth}}, nullptr, true},
      {{"br1", kBridge}, {{"eth0.7", kVlan}}, nullptr, true},
      {{"br1", kBridge}, {machine}, "0.0.0.0/0", true},
      {{"br1", kBridge}, {machine}, "::/0", true},
      {{"br1", kBridge}, {machine}, "192.0.2.0/24", true},
      {container, {}, "fe80::/64", false},
      {container, {}, "10.22.0.5/32", false},
      {{"cali0123456789a", kVeth}, {}, "10.22.0.5/32", false},
      {{"vmbr1", kBridge}, {machine, {"fwpr100p0", kVeth}}, "10.10.10.0/24", false},
      {{"renamed", kBridge}, {container}, "172.18.0.0/16", false},
      {{"renamed", kBridge}, {}, nullptr, false},
      {{"docker0", kBridge}, {card}, "192.0.2.0/24", false},
      {{"br-0123456789ab", kBridge}, {container}, "0.0.0.0/0", false},
      {{"podman1", kBridge}, {{"web0", kVeth}}, "10.89.0.0/24", false},
      {{"mine", kBridge, "shoal:abc"}, {card}, "192.0.2.0/24", false},
      {{"hs-abc", kMacvlan, "shoal:abc"}, {}, "192.0.2.0/24", false},
      {{"shoal_ingress", kMacvlan}, {}, "0.0.0.0/0", false},
      {{"shoal_f4097", kVeth}, {}, nullptr, false},
      {card, {}, "0.0.0.0/0", false}};  // The filter does not apply to this kind.
  for (const Case& each : cases) {
    std::vector<vxlan::Link> links = each.ports;
    for (vxlan::Link& port : links) port.port = vxlan::PortConfig{each.link.name};
    links.emplace_back(each.link).index = 9;
    std::vector<LinkRoute> routes = {{1, *Prefix::parse("0.0.0.0/0")}};
    if (each.route != nullptr) routes.push_back({9, *Prefix::parse(each.route)});
    EXPECT_EQ(find_uplinks(links, routes, {*Ip::parse("192.0.2.7")}),
              each.uplink ? std::set{each.link.name} : std::set<std::string>())
        << "case " << &each - cases.data();
  }
}

}  // namespace
}  // namespace shoal::worker
