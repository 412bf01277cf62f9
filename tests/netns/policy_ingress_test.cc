// Policies on the ingress network: the routing mesh keeps working, and tasks get no way around a
// policy through a node's ingress endpoint.
#include "tests/netns/ingress_lab.h"
#include "tests/netns/policy_lab.h"

namespace shoal::testing {
namespace {

class MeshPolicy : public Ingress {
 protected:
  // The task e4 on h2 may only answer the nodes' ingress endpoints.
  void enforce() {
    vxlan::InboundRule gates;
    for (const auto& gate : gates_) gates.peers.push_back({.mac = gate.mac, .any_address = true});
    topology_.networks[0].ingress = true;
    worker::WorkerState state = topology_.state_of(2);
    state.policies.confirmed = true;
    state.policies.by_endpoint[EndpointId(id_text("end", 4))] =
        std::make_shared<const vxlan::EndpointPolicy>(
            vxlan::EndpointPolicy{.restricted = true, .rules = {gates}, .replies_only = true});
    EXPECT_FALSE(set_state(lab_.start(2), std::move(state)).failed());
  }
  bool has_denied(bool outbound, uint16_t port) {
    const auto overlay = vxlan::NamespaceFd::open(lab_.overlay_path(2, network_));
    const auto read = vxlan::read_policy_flows(*overlay);
    return std::ranges::any_of(read->flows, [&](const vxlan::PolicyFlow& flow) {
      EXPECT_EQ(flow.verdict, vxlan::FlowVerdict::kDenied);
      return flow.outbound == outbound && flow.destination_port == port;
    });
  }
};

TEST_F(MeshPolicy, ClientsAreAnsweredAndTasksCannotTalkToEachOther) {
  publish({4});
  apply();
  const Task four(lab_.space("e4"), "four");
  Client earlier(outside(), ip(host_address(1, Family::kV4)), SOCK_STREAM);
  EXPECT_EQ(earlier.hear(), "four 192.168.90.99\n");
  enforce();
  earlier.say("still here");
  EXPECT_EQ(earlier.hear(), "still here");
  for (int host = 1; host <= 2; ++host) {
    for (const Family family : {Family::kV4, Family::kV6}) {
      for (const auto& [type, protocol] : kinds()) {
        const std::string client = family == Family::kV4 ? kClient4 : kClient6;
        EXPECT_EQ(Client(outside(), ip(host_address(host, family)), type, 0, {}, protocol).hear(),
                  "four " + client + "\n");
      }
    }
  }
  const auto own = bound_socket(lab_.space("e4"), ip("10.0.0.4"), 0, SOCK_DGRAM);
  const auto other = bound_socket(lab_.space("e5"), ip("10.0.0.5"), 0, SOCK_DGRAM);
  send_datagram(other, ip("10.0.0.4"), kTarget);
  EXPECT_TRUE(eventually([&] { return has_denied(false, kTarget); }));
  // These are a task, another node's ingress endpoint, and this node's.
  for (const uint16_t number : {5, 1, 2}) {
    lab_.in("e4", "ip neigh replace 10.0.0.200 dev eth0 lladdr " + mac(number).str());
    send_datagram(own, ip("10.0.0.200"), number);
    EXPECT_TRUE(eventually([&] { return has_denied(true, number); })) << number;
  }
}

TEST_F(MeshPolicy, ANodeDoesNotForwardWhatATaskStartsOnTheIngressNetwork) {
  const auto server = bound_socket(outside(), ip(kClient4), kTarget, SOCK_DGRAM);
  lab_.in("fabric", "ip route add 10.0.0.0/24 via " + host_address(1, Family::kV4));
  lab_.in("h1", "sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.shoal_ingress.rp_filter=0");
  lab_.in("e5", "ip route add 192.168.90.0/24 via 10.0.0.1 dev eth0");
  lab_.in("e5", "ip neigh replace 10.0.0.1 dev eth0 lladdr " + mac(1).str());
  send_datagram(bound_socket(lab_.space("e5"), ip("10.0.0.5"), 0, SOCK_DGRAM), ip(kClient4),
                kTarget);
  EXPECT_FALSE(receives_datagram(server, 200));
}

}  // namespace
}  // namespace shoal::testing
