#include "worker/overlay/reconcile/guarded.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "worker/overlay/reconcile/snapshot.h"

namespace shoal::worker {
namespace {

using vxlan::Fields;
using vxlan::GuardMember;
using vxlan::MapElement;

class Guarded : public ::testing::Test {
 protected:
  Guarded() {
    state_.self = NodeId("self");
    state_.data_path_address = address("192.0.2.1");
    state_.networks = {{.id = network_, .vni = {1}, .vips = {address("10.0.0.9")}}};
    state_.local = {{.id = EndpointId("0123456789ab"),
                     .network = network_,
                     .addresses = {{address("10.0.0.2"), 24}},
                     .mac = mac(2),
                     .link_local = {{address("169.254.0.1"), 16}}}};
    state_.remote = {
        {network_, {address("10.0.0.3")}, mac(3), address("192.0.2.2"), NodeId("peer")},
        {NetworkId("other"), {address("10.1.0.4")}, mac(4), {}, NodeId("third")}};
  }

  static Ip address(const char* text) { return *Ip::parse(text); }
  static Mac mac(uint8_t last) { return Mac({2, 0, 0, 0, 0, last}); }
  std::vector<GuardMember> members() const { return reconcile(state_, 1500).guarded.at(network_); }
  vxlan::GuardRules rules(uint32_t link_mtu) const {
    return guard_rules(state_.networks[0].lan, reconcile(state_, link_mtu).overlays.at(0));
  }

  const NetworkId network_{"network"};
  WorkerState state_;
};

TEST_F(Guarded, ProtectsTheEndpointsVipsAndProbeMacsOfItsOwnNetwork) {
  std::vector<GuardMember> expected = {
      {"ve0123456789", mac(2), {address("10.0.0.2"), address("169.254.0.1")}},
      {"", mac(3), {address("10.0.0.3")}},
      {"", {}, {address("10.0.0.9")}},
      {"", probe_mac(NodeId("self")), {}},
      {"", probe_mac(NodeId("peer")), {}}};
  std::sort(expected.begin(), expected.end());
  EXPECT_EQ(members(), expected);
}

TEST_F(Guarded, ProtectsAListedPeerThatGossipHasWithdrawn) {
  const vxlan::AllowedPeer peer{mac(7), {address("10.0.0.7")}};
  state_.policies.by_endpoint[EndpointId("0123456789ab")] =
      std::make_shared<const vxlan::EndpointPolicy>(vxlan::EndpointPolicy{.rules = {{{peer}, {}}}});
  EXPECT_EQ(std::ranges::count(members(), GuardMember{"", peer.mac, peer.addresses}), 1);
}

TEST_F(Guarded, GivesTheIngressEndpointNoPort) {
  state_.local[0].gate = true;
  EXPECT_EQ(std::ranges::count(members(), "", &GuardMember::port), 5);
}

TEST_F(Guarded, KeepsOnlyThePortsForTheRateLimitWithoutTheSpoofCheck) {
  state_.networks[0].lan.spoof_check = false;
  ASSERT_EQ(members().size(), 1U);
  for (const MapElement& element : guard_elements(rules(1500), 7, members()[0])) {
    EXPECT_EQ(element.key, Fields().ifname("ve0123456789").bytes()) << element.map;
  }
}

TEST_F(Guarded, ChangesItsRulesOnlyWithAJumboMtu) {
  EXPECT_EQ(rules(1500), (vxlan::GuardRules{true, "vxlan0", 1000, 1500}));
  EXPECT_EQ(rules(1400), rules(1500));
  EXPECT_EQ(rules(9000).mtu, 8950U);
  state_.networks[0].encrypted = true;
  state_.networks[0].lan.multicast = false;
  EXPECT_EQ(rules(1500), (vxlan::GuardRules{true, "tunnel0", 0, 1500}));
}

TEST_F(Guarded, ProtectsTheLinkLocalAddressOfAMac) {
  const auto elements = guard_elements(rules(1500), 7, {"", mac(3), {}});
  const auto expected = MapElement::make("ipv6", Fields().mark(7).ip(address("fe80::ff:fe00:3")));
  EXPECT_EQ(std::ranges::count(elements, expected), 1);
}

TEST_F(Guarded, HasASetForEveryElementAndNoEmptySet) {
  for (const bool spoof_check : {false, true}) {
    for (const uint32_t rate : {0U, 10U}) {
      const vxlan::GuardRules variant{spoof_check, "vxlan0", rate, 1500};
      auto elements = guard_elements(variant, 7, {"ve1", mac(2), {address("10.0.0.2")}});
      for (const MapElement& counter : guard_elements(variant, 7)) elements.push_back(counter);
      size_t placed = 0;
      for (vxlan::nft::Set& set : render_guard_table(variant).sets) {
        set.add_own(elements);
        EXPECT_FALSE(set.elements.empty()) << set.name;
        placed += set.elements.size();
      }
      EXPECT_EQ(placed, elements.size());
    }
  }
}

}  // namespace
}  // namespace shoal::worker
