#include "worker/overlay/reconcile/revocation.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using OpenFlows = std::vector<vxlan::OpenFlow>;

vxlan::OpenFlow tcp_flow(const char* peer, const char* local, bool inbound = true) {
  return {vxlan::nft::kTcp, inbound, *HostPort::parse(local), *HostPort::parse(peer, 40000)};
}

TEST(Revocation, ConsidersOnlyFlowsThatCrossThePort) {
  LocalEndpoint endpoint{.addresses = {*Prefix::parse("10.0.1.1/24")}};
  endpoint.siblings.ips = {*Ip::parse("10.0.2.1")};
  const OverlayNetwork network{.subnets = {*Prefix::parse("10.0.1.0/24")}};
  const OpenFlows crossing = {tcp_flow("10.0.1.2", "10.0.1.1:80"),
                              tcp_flow("10.0.1.2", "10.0.2.1:80"),
                              tcp_flow("192.0.2.1", "10.0.1.1:80")};
  EXPECT_EQ(flows_through(endpoint, network, {}, crossing), crossing);
  const OpenFlows others = {
      tcp_flow("10.0.1.1", "10.0.1.1:80"), tcp_flow("127.0.0.1", "10.0.1.1:80"),
      tcp_flow("10.0.2.1", "10.0.1.1:80"), tcp_flow("10.0.2.2", "10.0.2.1:80"),
      tcp_flow("192.0.2.1", "172.18.0.2:80")};
  EXPECT_EQ(flows_through(endpoint, network, {}, others), OpenFlows());
}

TEST(Revocation, ForbidsWhatCouldNotStartAgain) {
  const vxlan::AllowedPeer api{Mac::from_random(1), {*Ip::parse("10.0.1.2")}};
  vxlan::EndpointPolicy policy{.restricted = true,
                               .rules = {{{api}, {{vxlan::nft::kTcp, 80, 81}}}}};
  const vxlan::OpenFlow wrong_port = tcp_flow("10.0.1.2", "10.0.1.1:82");
  const vxlan::OpenFlow unknown = tcp_flow("10.0.1.3", "10.0.1.1:80");
  const vxlan::OpenFlow outgoing = tcp_flow("10.0.1.3", "10.0.1.1:50000", false);
  const OpenFlows all = {tcp_flow("10.0.1.2", "10.0.1.1:81"), wrong_port, unknown, outgoing};
  EXPECT_EQ(forbidden_flows(policy, {}, {}, all), (OpenFlows{wrong_port, unknown}));
  const std::array floating{vxlan::HeldAddress{api.mac, unknown.peer.ip}};
  EXPECT_EQ(forbidden_flows(policy, floating, {}, all), OpenFlows{wrong_port});
  policy.rules[0].peers[0].any_address = true;
  policy.replies_only = true;
  EXPECT_EQ(forbidden_flows(policy, {}, {}, all), (OpenFlows{wrong_port, outgoing}));
  policy.restricted = false;
  EXPECT_EQ(forbidden_flows(policy, {}, {}, all), OpenFlows{outgoing});
  const OverlayNetwork network{.subnets = {*Prefix::parse("10.0.1.0/24")}};
  EXPECT_EQ(forbidden_flows(policy, {}, nearby_prefixes(network), all), OpenFlows());
  policy.audit = true;
  EXPECT_EQ(forbidden_flows(policy, {}, {}, all), OpenFlows());
}

}  // namespace
}  // namespace shoal::worker
