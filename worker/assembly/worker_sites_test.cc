// A worker among nodes behind NAT, down to the plans for the kernel.
#include <gmock/gmock.h>

#include "model/nat.h"
#include "worker/assembly/worker_test_host.h"
#include "worker/overlay/reconcile/sites.h"
#include "worker/overlay/reconcile/snapshot.h"
#include "worker/session/tunnel_summary.h"

namespace shoal::worker {
namespace {

class WorkerSites : public testing::Test {
 protected:
  // kOther is a manager on a LAN that uses this node's private address too. kThird is at a third
  // site, again with that address.
  WorkerSites() {
    host_.managers.networks.at("front").spec.options = {{manager::kEncryptedOption, ""}};
    uint8_t number = 0;
    for (const auto& [id, name] :
         {std::pair(kSelf, "self"), {kOther, "other"}, {kThird, "third"}}) {
      manager::Node& node = nodes_[id];
      node.id = id;
      node.description.hostname = name;
      node.description.tunnel_key.assign(manager::kTunnelKeySize, static_cast<char>(++number));
      node.addresses = {{}, HostPort{kVtep, 7946}, kVtep};
      node.addresses.virtual_address = Ip::v4({247, 83, 0, number});
    }
    nodes_[kOther].spec.role = manager::Role::kManager;
    nodes_[kSelf].addresses.nat_address = Ip::v4({198, 51, 100, 1});
    nodes_[kThird].addresses.nat_address = Ip::v4({198, 51, 100, 3});
    send_nodes();
  }

  void send_nodes() {
    Assignments all = host_.complete();
    all.nodes.clear();
    for (const auto& [id, node] : nodes_) all.nodes.push_back(node);
    host_.worker->assignments().publish(all, host_.loop.now());
    host_.loop.run();
  }
  Ip virtual_of(const NodeId& id) { return nodes_.at(id).addresses.virtual_address.value(); }
  Ip announced_on(const std::string& name) {
    return decode_record(host_.gossip.entries.at(network(name).id).begin()->second).value().vtep;
  }
  void announce(const std::string& name, const NodeId& owner, const Ip& vtep, uint8_t number) {
    const EndpointRecord record{
        "peer", {}, {Ip::v4({10, 0, 1, number})}, Mac({2, 0, 0, 0, 1, number}), vtep};
    host_.gossip.observer->on_entry(network(name).id, id_text(std::to_string(number)), owner,
                                    encode_record(record));
    host_.loop.run();
  }
  std::string warnings() {
    std::string out;
    for (const HealthWarning& each : host_.worker->site_warnings()) {
      out += each.code.name() + ": " + each.text() + "\n";
    }
    return out;
  }

  Host host_;
  NodesById nodes_;
};

TEST_F(WorkerSites, OnlyRecordsOfTunnelNetworksNameTheVirtualAddress) {
  ASSERT_TRUE(host_.attach("front", "/ns/a", "a").ok());
  ASSERT_TRUE(host_.attach("back", "/ns/b", "b").ok());
  EXPECT_EQ(announced_on("front"), virtual_of(kSelf));
  EXPECT_EQ(announced_on("back"), kVtep);
  EXPECT_TRUE(host_.gossip.second_network.value().advertised);
  EXPECT_EQ(host_.gossip.second_network->detours.at(kOther).ip, virtual_of(kOther));
  EXPECT_EQ(plan_virtual_network(host_.kernel.state, 1500).value().neighbors,
            (std::vector{virtual_of(kOther), virtual_of(kThird)}));

  nodes_[kSelf].addresses.nat_address.reset();
  send_nodes();
  EXPECT_EQ(announced_on("front"), kVtep);
  EXPECT_FALSE(host_.gossip.second_network.value().advertised);
  EXPECT_TRUE(host_.gossip.second_network->detours.empty());
  EXPECT_EQ(plan_virtual_network(host_.kernel.state, 1500).value().neighbors,
            std::vector{virtual_of(kThird)});
  EXPECT_TRUE(host_.kernel.state.keeps_tunnel);

  nodes_.erase(kThird);
  send_nodes();
  EXPECT_FALSE(host_.gossip.second_network);
  EXPECT_FALSE(plan_virtual_network(host_.kernel.state, 1500));
  EXPECT_FALSE(host_.kernel.state.keeps_tunnel);
}

TEST_F(WorkerSites, NodesWithThisNodesPrivateAddressAreReachedByTheirKeys) {
  ASSERT_TRUE(host_.attach("front", "/ns/a", "a").ok());
  announce("front", kOther, kVtep, 102);
  announce("front", kThird, virtual_of(kThird), 103);
  const Ip router = *nodes_[kThird].addresses.nat_address;
  const ModelSnapshot plan =
      reconcile(host_.kernel.state, 1500, {{router, 1492}, {virtual_of(kThird), kVirtualMtu}});
  EXPECT_TRUE(plan.problems.empty());
  const TunnelNetwork& tunnel = plan.tunnels.at(network("front").id);
  EXPECT_EQ(tunnel.peers.size(), 2U);
  EXPECT_EQ(tunnel.mtu, overlay_mtu(1492, kVtep, true));
  ASSERT_EQ(plan.probes.size(), 2U);
  EXPECT_TRUE(plan.probes[0].behind_nat && plan.probes[1].behind_nat);
  EXPECT_EQ(warnings(), "");
}

TEST_F(WorkerSites, AClearNetworkAcrossNatWarnsInsteadOfProbing) {
  ASSERT_TRUE(host_.attach("back", "/ns/b", "b").ok());
  EXPECT_EQ(warnings(), "");
  announce("back", kThird, kOtherVtep, 103);
  EXPECT_THAT(warnings(), testing::StartsWith("nat-cuts-network: network back is not encrypted, so "
                                              "it cannot reach node third across this node's NAT"));
  EXPECT_TRUE(reconcile(host_.kernel.state, 1500).probes.empty());

  nodes_[kThird].addresses.nat_address = nodes_[kSelf].addresses.nat_address;
  send_nodes();
  EXPECT_EQ(warnings(), "");
  EXPECT_EQ(reconcile(host_.kernel.state, 1500).probes.size(), 1U);
}

TEST_F(WorkerSites, WarnsOfAMissingRelay) {
  nodes_[kOther].spec.labels = {{manager::kRelayLabel, "false"}};
  send_nodes();
  EXPECT_THAT(warnings(), testing::StartsWith("no-relay: "));
}

TEST_F(WorkerSites, ARelayRunsTheTunnelWhileAnyNetworkIsEncrypted) {
  for (auto& [id, node] : nodes_) node.addresses.nat_address.reset();
  nodes_[kSelf].spec.labels = {{manager::kRelayLabel, "true"}};
  send_nodes();
  EXPECT_TRUE(host_.kernel.state.keeps_tunnel && host_.kernel.state.site.relay);
  EXPECT_TRUE(host_.kernel.state.tunnel_hosts.at(0).site.relay);
  host_.managers.networks.erase("front");
  send_nodes();
  EXPECT_FALSE(host_.kernel.state.keeps_tunnel);
}

TEST_F(WorkerSites, ANodeOnTheLanMayUseAStreamAndThenWarns) {
  const HostPort cluster_port{kVtep, 2377};
  for (auto& [id, node] : nodes_) node.addresses.nat_address.reset();
  nodes_[kOther].addresses.control = cluster_port;
  send_nodes();
  for (const TunnelHost& each : host_.kernel.state.tunnel_hosts) {
    EXPECT_EQ(each.tcp_ports, std::vector<HostPort>(each.node == kOther ? 1 : 0, cluster_port));
  }
  TunnelPaths paths;
  for (const NodeId& peer : {kOther, kThird}) {
    paths.paths.emplace_back(TunnelPath{peer, TunnelRoute::kDirect}).over_tcp = true;
  }
  host_.worker->sites().set_tunnel_paths(paths);
  EXPECT_EQ(warnings(), "");
  host_.loop.advance(std::chrono::seconds(6));
  EXPECT_THAT(warnings(), testing::StartsWith("port-blocked: 7947/udp is blocked between this "
                                              "node and node other, so"));
}

TEST_F(WorkerSites, TheStateSaysWhichTransportsTheClusterUses) {
  EXPECT_TRUE(host_.kernel.state.cluster_encrypts && host_.kernel.state.cluster_uses_vxlan);
  for (auto& [name, each] : host_.managers.networks) {
    each.spec.options = {{manager::kEncryptedOption, ""}};
  }
  send_nodes();
  EXPECT_FALSE(host_.kernel.state.cluster_uses_vxlan);
}

TEST_F(WorkerSites, ARestartWithoutManagersKeepsTheVirtualAddress) {
  host_.loop.advance(AssignmentCache::kDelay * 2);
  host_.gossip.second_network.reset();
  host_.boot(host_.disk.saved, false);
  EXPECT_TRUE(host_.gossip.second_network.value().advertised);
  EXPECT_EQ(host_.kernel.state.site.virtual_address, virtual_of(kSelf));
}

TEST(TunnelSummaries, CountRoutesAndReportRoundTripsRarely) {
  using std::chrono::milliseconds;
  std::vector<TunnelPath> paths = {{kOther, TunnelRoute::kDirect, {}, {}, milliseconds(10)},
                                   {kThird, TunnelRoute::kRelayed, kOther, {}, milliseconds(30)},
                                   {kSelf}};
  const common::TunnelSummary sent = summarize_tunnel(paths);
  EXPECT_EQ(sent.direct(), 1U);
  EXPECT_EQ(sent.relayed(), 1U);
  EXPECT_THAT(sent.relay_ids(), testing::ElementsAre(kOther.str()));
  EXPECT_EQ(sent.round_trip_us(), 10'000U);
  EXPECT_EQ(sent.max_round_trip_us(), 30'000U);
  paths[0].round_trip = milliseconds(11);
  EXPECT_FALSE(is_worth_reporting(sent, summarize_tunnel(paths), kRoundTripReportInterval));
  paths[0].round_trip = milliseconds(20);
  EXPECT_FALSE(is_worth_reporting(sent, summarize_tunnel(paths), {}));
  EXPECT_TRUE(is_worth_reporting(sent, summarize_tunnel(paths), kRoundTripReportInterval));
  paths[1].route = TunnelRoute::kDirect;
  EXPECT_TRUE(is_worth_reporting(sent, summarize_tunnel(paths), {}));
}

}  // namespace
}  // namespace shoal::worker
