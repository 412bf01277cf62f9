#include "worker/overlay/reconcile/reconcile.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "worker/overlay/reconcile/snapshot.h"

namespace shoal::worker {
namespace {

const NetworkId kNetwork("n111111111111111111111111");
const NetworkId kOther("n222222222222222222222222");
const EndpointId kFirst("e111111111111111111111111");
const EndpointId kSecond("e222222222222222222222222");

Mac mac(uint8_t last) { return Mac({2, 0, 0, 0, 0, last}); }
Ip v4(uint8_t last) { return Ip::v4({10, 0, 1, last}); }
Ip vtep(uint8_t last) { return Ip::v4({192, 0, 2, last}); }

LocalEndpoint local(const EndpointId& id, uint8_t number) {
  LocalEndpoint endpoint;
  endpoint.id = id;
  endpoint.network = kNetwork;
  endpoint.addresses = {{v4(number), 24}};
  endpoint.mac = mac(number);
  return endpoint;
}

WorkerState state_with(std::vector<LocalEndpoint> endpoints) {
  WorkerState state;
  state.data_path_address = vtep(1);
  OverlayNetwork network;
  network.id = kNetwork;
  network.name = "red";
  network.vni = Vni{4096};
  network.subnets = {{v4(0), 24}};
  network.lan.multicast = false;  // replication_test.cc covers what this adds.
  state.networks = {network};
  state.local = std::move(endpoints);
  return state;
}

TEST(OverlayMtu, IsTheUnderlaysWithoutTheOuterHeaders) {
  const Ip v6 = *Ip::parse("2001:db8::1");
  EXPECT_EQ(overlay_mtu(1500, vtep(1), false), 1450U);
  EXPECT_EQ(overlay_mtu(1500, v6, false), 1430U);
  EXPECT_EQ(overlay_mtu(40, vtep(1), false), 0U);
  EXPECT_EQ(overlay_mtu(1500, vtep(1), true), 1430U);
  EXPECT_EQ(overlay_mtu(1500, v6, true), 1410U);
  EXPECT_EQ(overlay_mtu(40, vtep(1), true), 0U);
}

// Its interface is made by others, upon the overlay's bridge.
TEST(Reconcile, AGateHasItsOverlayAndNoPort) {
  LocalEndpoint gate = local(kFirst, 1);
  gate.gate = true;
  WorkerState state = state_with({gate});
  state.remote = {{kNetwork, {v4(9)}, mac(9), vtep(2)}};
  const ModelSnapshot result = reconcile(state, 1500);
  ASSERT_EQ(result.overlays.size(), 1U);
  EXPECT_TRUE(result.overlays[0].endpoints.empty());
  EXPECT_EQ(result.overlays[0].space.fdb.size(), 1U) << "others are reached";
  EXPECT_TRUE(result.endpoint_errors.empty());
  EXPECT_TRUE(result.problems.empty());
}

TEST(TunnelGsoSize, IsWhatFitsIntoOneDatagramOnceSealed) {
  // 44 packets of 1,430 bytes are 44 records of 1,472: 64,768 of the 65,487 bytes there are.
  EXPECT_EQ(tunnel_gso_size(1430), 44U * 1378 + 321);
  EXPECT_EQ(tunnel_gso_size(8930), 7U * 8878 + 321);
  EXPECT_EQ(tunnel_gso_size(576), 64U * 524 + 321) << "no more records than the kernel cuts";
}

TEST(Reconcile, NoPacketOfATunnelIsLargerThanItsPeerOpens) {
  WorkerState state = state_with({local(kFirst, 1)});
  state.networks[0].encrypted = true;
  const auto mtu = [&](uint32_t link) {
    return reconcile(state, link).overlays.at(0).space.find("br0")->mtu;
  };
  EXPECT_EQ(mtu(9000), 8930U);
  EXPECT_EQ(mtu(9600), 9174U);
  EXPECT_EQ(mtu(65520), 9174U);
  state.networks[0].encrypted = false;
  EXPECT_EQ(mtu(9600), 9550U);
}

TEST(Reconcile, AnEncryptedOverlayHasATunnelInPlaceOfVxlan) {
  WorkerState state = state_with({local(kFirst, 1)});
  state.networks[0].encrypted = true;
  state.remote = {{kNetwork, {v4(8)}, mac(8), vtep(2)},
                  {kNetwork, {v4(9)}, mac(9), vtep(3)},
                  {kNetwork, {v4(10)}, mac(10), vtep(3)}};
  const TunnelKey key{7};
  state.tunnel_hosts = {{vtep(2), key}, {vtep(4), {8}}};
  const ModelSnapshot result = reconcile(state, 1500);
  const auto& overlay = result.overlays.at(0);
  EXPECT_TRUE(is_encrypted(overlay));
  EXPECT_EQ(overlay.space.find("vxlan0"), nullptr);
  const vxlan::Link* const tunnel = overlay.space.find("tunnel0");
  ASSERT_NE(tunnel, nullptr);
  EXPECT_EQ(tunnel->mtu, 1430U);
  EXPECT_EQ(tunnel->port,
            (vxlan::PortConfig{"br0", false, false, false, false, true, false, false}));
  EXPECT_EQ(overlay.space.fdb, (std::vector<vxlan::Fdb>{{"tunnel0", mac(8), {}}}));
  EXPECT_EQ(overlay.space.neighs, (std::vector<vxlan::Neigh>{{"br0", v4(8), mac(8)}}));
  EXPECT_EQ(overlay.endpoints.at(0).gso_max_size, tunnel_gso_size(1430));
  EXPECT_EQ(result.tunnels.at(kNetwork), (TunnelNetwork{Vni{4096}, 1430, {{mac(8), key}}, {key}}));
  ASSERT_EQ(result.problems.size(), 1U) << "one for a host, not for each of its endpoints";
  EXPECT_NE(result.problems[0].message.find("192.0.2.3 has no key"), std::string::npos);
}

TEST(Reconcile, FramesAreSealedForTheEndpointsNodeAndNotForAnotherOfItsAddress) {
  const auto node = [](char letter) { return NodeId(std::string(25, letter)); };
  WorkerState state = state_with({local(kFirst, 1)});
  state.networks[0].encrypted = true;
  state.remote = {{kNetwork, {v4(8)}, mac(8), vtep(2), node('b')}};
  state.tunnel_hosts = {
      {vtep(2), {1}, node('a')}, {vtep(2), {2}, node('b')}, {vtep(2), {3}, node('c')}};
  EXPECT_EQ(reconcile(state, 1500).tunnels.at(kNetwork).hosts.at(mac(8)), TunnelKey{2});
}

TEST(Reconcile, AnOverlayThatEspSealsIsVxlanToAPortOfItsOwn) {
  WorkerState state = state_with({local(kFirst, 1)});
  state.networks[0].encrypted = state.networks[0].esp = true;
  state.remote = {{kNetwork, {v4(8)}, mac(8), vtep(2)}, {kNetwork, {v4(9)}, mac(9), vtep(3)}};
  state.tunnel_hosts = {{vtep(2), {7}}, {vtep(4), {8}}};
  const ModelSnapshot result = reconcile(state, 1500);
  const auto& overlay = result.overlays.at(0);
  EXPECT_TRUE(is_encrypted(overlay));
  const vxlan::Link* const vxlan = overlay.space.find("vxlan0");
  ASSERT_NE(vxlan, nullptr);
  EXPECT_EQ(vxlan->vxlan->port, vxlan::kEspPort);
  EXPECT_EQ(vxlan->mtu, 1416U);
  EXPECT_EQ(overlay.space.fdb, (std::vector<vxlan::Fdb>{{"vxlan0", mac(8), vtep(2)}}));
  EXPECT_EQ(overlay.space.neighs, (std::vector<vxlan::Neigh>{{"vxlan0", v4(8), mac(8)}}));
  EXPECT_TRUE(result.tunnels.empty());
  EXPECT_EQ(result.esp, (EspNetworks{{kNetwork}, {TunnelKey{7}}}));
  ASSERT_EQ(result.problems.size(), 1U);
  EXPECT_NE(result.problems[0].message.find("192.0.2.3 has no key"), std::string::npos);
}

TEST(Reconcile, AnOverlayIsMadeOnlyWhereAnEndpointIs) {
  WorkerState state = state_with({});
  state.remote = {{kNetwork, {v4(9)}, mac(9), vtep(2)}};
  EXPECT_TRUE(reconcile(state, 1500).overlays.empty());
  state.local = {local(kFirst, 1)};
  const ModelSnapshot result = reconcile(state, 1500);
  ASSERT_EQ(result.overlays.size(), 1U);
  const auto& overlay = result.overlays[0];
  EXPECT_EQ(overlay.space.fdb, (std::vector<vxlan::Fdb>{{"vxlan0", mac(9), vtep(2)}}));
  EXPECT_EQ(overlay.space.neighs, (std::vector<vxlan::Neigh>{{"vxlan0", v4(9), mac(9)}}));
  const vxlan::Link* const tunnel = overlay.space.find("vxlan0");
  ASSERT_NE(tunnel, nullptr);
  EXPECT_EQ(tunnel->mtu, 1450U);
  EXPECT_EQ(tunnel->vxlan->vni.value, 4096U);
  EXPECT_EQ(tunnel->vxlan->local, vtep(1));
  EXPECT_FALSE(tunnel->vxlan->learning);
  EXPECT_FALSE(tunnel->vxlan->has_default_destination);
  ASSERT_EQ(overlay.endpoints.size(), 1U);
  EXPECT_EQ(overlay.endpoints[0].mtu, 1450U);
}

TEST(Reconcile, TheMtuOptionMeansTheUnderlay) {
  WorkerState state = state_with({local(kFirst, 1)});
  state.underlay_mtu = 9000;
  EXPECT_EQ(reconcile(state, 1500).overlays[0].endpoints[0].mtu, 8950U);
  state.networks[0].underlay_mtu = 1400;
  EXPECT_EQ(reconcile(state, 1500).overlays[0].endpoints[0].mtu, 1350U);
}

TEST(Reconcile, TheNarrowestPathOfANetworkIsItsMtu) {
  WorkerState state = state_with({local(kFirst, 1)});
  state.remote = {{kNetwork, {v4(8)}, mac(8), vtep(2)}, {kNetwork, {v4(9)}, mac(9), vtep(3)}};
  std::map<Ip, uint32_t> paths = {{vtep(2), 9000}, {vtep(3), 1400}, {vtep(4), 600}};
  const auto mtu = [&](uint32_t link) {
    const ModelSnapshot result = reconcile(state, link, paths);
    EXPECT_TRUE(result.problems.empty());
    return result.overlays.at(0).endpoints.at(0).mtu;
  };
  EXPECT_EQ(mtu(9000), 1350U) << "that of a host without endpoints there does not count";
  EXPECT_EQ(mtu(1380), 1330U) << "nor one that is wider than the link";
  state.networks[0].underlay_mtu = 1500;
  EXPECT_EQ(mtu(9000), 1450U) << "what is told wins";
  state.networks[0].underlay_mtu = 0;
  state.networks[0].encrypted = true;
  state.tunnel_hosts = {{vtep(2), {7}}, {vtep(3), {8}}};
  EXPECT_EQ(mtu(9000), 1330U);
}

TEST(Reconcile, NoPathIsSoNarrowThatAnEndpointIsLost) {
  WorkerState state = state_with({local(kFirst, 1)});
  state.remote = {{kNetwork, {v4(8)}, mac(8), vtep(2)}};
  ModelSnapshot result = reconcile(state, 1500, {{vtep(2), 552}});
  EXPECT_EQ(result.overlays.at(0).endpoints.at(0).mtu, kMinMtuV4);
  ASSERT_EQ(result.problems.size(), 1U);
  EXPECT_NE(result.problems[0].message.find("192.0.2.2 is 552 bytes"), std::string::npos);
  state.networks[0].subnets.push_back(*Prefix::parse("fd01::/64"));
  result = reconcile(state, 1500, {{vtep(2), 1300}});
  EXPECT_EQ(result.overlays.at(0).endpoints.at(0).mtu, kMinMtuV6);
  EXPECT_EQ(result.problems.size(), 1U);
}

TEST(Reconcile, ALocalEndpointWinsOverAStaleRemoteOne) {
  WorkerState state = state_with({local(kFirst, 1)});
  state.remote = {{kNetwork, {v4(1)}, mac(1), vtep(2)},  // the same MAC: moved here
                  {kNetwork, {v4(1)}, mac(5), vtep(2)},  // the same address
                  {kNetwork, {v4(7)}, mac(7), vtep(1)},  // at this very host
                  {kNetwork, {v4(8)}, mac(8), vtep(2)}};
  const ModelSnapshot result = reconcile(state, 1500);
  const auto& space = result.overlays[0].space;
  EXPECT_EQ(space.neighs, (std::vector<vxlan::Neigh>{{"vxlan0", v4(8), mac(8)}}));
  EXPECT_EQ(space.fdb,
            (std::vector<vxlan::Fdb>{{"vxlan0", mac(5), vtep(2)}, {"vxlan0", mac(8), vtep(2)}}));
  EXPECT_EQ(result.problems.size(), 2U);
}

TEST(Reconcile, HostileRemoteEndpointsAreLeftOutWithReasons) {
  WorkerState state = state_with({local(kFirst, 1)});
  state.remote = {{kNetwork, {v4(2)}, mac(2), *Ip::parse("2001:db8::2")},
                  {kNetwork, {v4(3)}, Mac({1, 0, 0, 0, 0, 3}), vtep(2)},
                  {kNetwork, {v4(4)}, Mac(), vtep(2)},
                  {kNetwork, {v4(5)}, mac(5), Ip()},
                  {kNetwork, {v4(6)}, mac(6), Ip::v4({239, 0, 0, 1})},
                  {kOther, {v4(7)}, mac(7), vtep(2)}};
  const ModelSnapshot result = reconcile(state, 1500);
  EXPECT_TRUE(result.overlays[0].space.fdb.empty());
  EXPECT_TRUE(result.overlays[0].space.neighs.empty());
  EXPECT_EQ(result.problems.size(), 5U);
}

TEST(Reconcile, OneWrongEndpointDoesNotHoldUpTheOther) {
  WorkerState state = state_with({local(kFirst, 1), local(kSecond, 2)});
  state.local[1].mac = mac(1);
  ModelSnapshot result = reconcile(state, 1500);
  EXPECT_EQ(result.overlays[0].endpoints.size(), 1U);
  ASSERT_TRUE(result.endpoint_errors.contains(kSecond));
  EXPECT_NE(result.endpoint_errors.at(kSecond).message.find("used by two endpoints"),
            std::string::npos);
  state.local[1] = local(kSecond, 2);
  state.local[1].network = kOther;
  result = reconcile(state, 1500);
  EXPECT_EQ(result.endpoint_errors.at(kSecond).code, ErrorClass::kNotFound);
}

TEST(Reconcile, ATooSmallUnderlayIsRefusedInWords) {
  WorkerState state = state_with({local(kFirst, 1), local(kSecond, 2)});
  state.local[1].addresses.push_back({*Ip::parse("fd01::2"), 64});
  const ModelSnapshot result = reconcile(state, 1300);
  EXPECT_FALSE(result.endpoint_errors.contains(kFirst));
  ASSERT_TRUE(result.endpoint_errors.contains(kSecond));
  EXPECT_NE(result.endpoint_errors.at(kSecond).message.find("1280"), std::string::npos);
}

TEST(Reconcile, OtherDriversAreNotTheDataPlanes) {
  WorkerState state = state_with({local(kFirst, 1)});
  state.networks[0].driver = "bridge";
  const ModelSnapshot result = reconcile(state, 1500);
  EXPECT_TRUE(result.overlays.empty());
  EXPECT_TRUE(result.endpoint_errors.contains(kFirst));
}

TEST(Reconcile, SeveralMayHaveTheSameLinkLocalAddress) {
  const Ip shared = Ip::v4({169, 254, 7, 7});
  const Ip other = Ip::v4({169, 254, 7, 8});
  WorkerState state = state_with({local(kFirst, 1), local(kSecond, 2)});
  for (size_t i = 0; i < state.local.size(); ++i) state.local[i].link_local = {{shared, 16}};
  state.remote = {{kNetwork, {v4(8), shared, other}, mac(8), vtep(2)},
                  {kNetwork, {v4(9), other}, mac(9), vtep(2)}};
  const ModelSnapshot result = reconcile(state, 1500);
  EXPECT_TRUE(result.problems.empty());
  ASSERT_TRUE(result.endpoint_errors.empty());
  const auto& overlay = result.overlays.at(0);
  EXPECT_EQ(overlay.endpoints.at(1).addresses, (std::vector<Prefix>{{v4(2), 24}, {shared, 16}}));
  EXPECT_EQ(overlay.space.neighs,
            (std::vector<vxlan::Neigh>{
                {"vxlan0", v4(8), mac(8)}, {"vxlan0", v4(9), mac(9)}, {"vxlan0", other, mac(8)}}));
}

TEST(Reconcile, TheIngressNetworkNeedsNoNeighborEntriesOrRoutes) {
  WorkerState state = state_with({local(kFirst, 1)});
  state.networks[0].ingress = true;
  state.remote = {{kNetwork, {v4(8)}, mac(8), vtep(2)}};
  const vxlan::DesiredOverlay overlay = reconcile(state, 1500).overlays.at(0);
  EXPECT_EQ(overlay.space.fdb, (std::vector<vxlan::Fdb>{{"vxlan0", mac(8), vtep(2)}}));
  EXPECT_TRUE(overlay.space.neighs.empty());
  EXPECT_TRUE(overlay.endpoints.at(0).subnets.empty());
}

TEST(Reconcile, OneSharedNetworkCarriesThePeersProbes) {
  const NodeId peer("p111111111111111111111111");
  WorkerState state = state_with({local(kFirst, 1), local(kSecond, 2)});
  state.self = NodeId("s111111111111111111111111");
  state.networks.push_back(state.networks[0]);
  state.networks[0].ingress = true;
  state.networks[1].id = state.local[1].network = kOther;
  state.remote = {{kNetwork, {v4(8)}, mac(8), vtep(2), peer},
                  {kOther, {v4(9)}, mac(9), vtep(2), peer}};
  const ModelSnapshot result = reconcile(state, 1500);
  ASSERT_EQ(result.probes.size(), 1U);
  EXPECT_EQ(result.probes[0].network, kOther) << "the ingress network is the last choice";
  EXPECT_EQ(result.probes[0].mtu, 1450U);
  EXPECT_EQ(result.overlays.at(0).space.fdb.size(), 1U);
  EXPECT_EQ(result.overlays.at(1).space.fdb.back(),
            (vxlan::Fdb{"vxlan0", probe_mac(peer), vtep(2)}));

  state.remote[1].mac = probe_mac(peer);
  EXPECT_EQ(reconcile(state, 1500).probes.at(0).network, kNetwork) << "an endpoint keeps its MAC";
}

}  // namespace
}  // namespace shoal::worker
