#include "vxlan/filter/policy_table.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace shoal::vxlan {
namespace {

AllowedPeer numbered_peer(uint32_t number) {
  return {Mac::from_random(uint64_t{number} << 16), {Ip::v4(0x0a00'0000 + number)}};
}

// Looks a packet up in the elements as the chains "judge" and "peer" do.
bool elements_allow(const std::vector<MapElement>& elements, const Mac& mac, const Ip& source,
                    uint8_t protocol, uint16_t port) {
  const auto find = [&](std::string_view set, const Fields& key) -> const MapElement* {
    const auto at = std::lower_bound(elements.begin(), elements.end(), MapElement::make(set, key));
    return at != elements.end() && at->map == set && at->key == key.bytes() ? &*at : nullptr;
  };
  const MapElement* peer = find("peers4", Fields().ifname("ve1").mac(mac).ip(source));
  if (peer == nullptr) peer = find("forwarders", Fields().ifname("ve1").mac(mac));
  if (peer == nullptr) return false;
  const Fields key = Fields().ifname("ve1").add(peer->value).protocol(protocol);
  const std::array block{static_cast<uint8_t>(port >> 8)};
  return peer->value == Bytes(4) || find("ports", Fields(key).port(port)) != nullptr ||
         find("port_blocks", Fields(key).add(block)) != nullptr;
}

bool rules_allow(const EndpointPolicy& policy, const Mac& mac, const Ip& source, uint8_t protocol,
                 uint16_t port) {
  return std::ranges::any_of(policy.rules, [&](const InboundRule& rule) {
    const auto is_sender = [&](const AllowedPeer& peer) {
      return peer.mac == mac && (peer.any_address || peer.addresses.front() == source);
    };
    const auto has_port = [&](const AllowedPorts& ports) {
      return ports.protocol == protocol && ports.first <= port && port <= ports.last;
    };
    return std::ranges::any_of(rule.peers, is_sender) &&
           (rule.ports.empty() || std::ranges::any_of(rule.ports, has_port));
  });
}

TEST(PolicyElementsTest, AgreeWithTheRulesOfRandomPolicies) {
  constexpr std::array<uint16_t, 12> kEdges = {1,   80,  254,  255,  256,   257,
                                               511, 512, 1000, 1279, 65280, 65535};
  std::mt19937 random(52);
  const auto below = [&](size_t bound) { return static_cast<uint32_t>(random() % bound); };
  for (int round = 0; round < 100; ++round) {
    EndpointPolicy policy{.restricted = true};
    policy.rules.resize(below(4));
    for (InboundRule& rule : policy.rules) {
      for (uint32_t left = below(3); left > 0; --left) {
        rule.peers.push_back(numbered_peer(below(3)));
        rule.peers.back().any_address = below(8) == 0;
      }
      for (uint32_t left = below(4); left > 0; --left) {
        const auto [first, last] = std::minmax(kEdges[below(12)], kEdges[below(12)]);
        rule.ports.push_back({below(2) == 0 ? nft::kTcp : nft::kUdp, first, last});
      }
    }
    const std::vector<MapElement> elements = policy_elements("ve1", policy, {});
    ASSERT_EQ(std::ranges::adjacent_find(elements), elements.end());
    for (int packet = 0; packet < 200; ++packet) {
      const Mac mac = numbered_peer(below(4)).mac;
      const Ip source = numbered_peer(below(4)).addresses.front();
      const uint8_t protocol = below(2) == 0 ? nft::kTcp : nft::kUdp;
      const auto port = static_cast<uint16_t>(kEdges[below(12)] + below(3) - 1);
      ASSERT_EQ(elements_allow(elements, mac, source, protocol, port),
                rules_allow(policy, mac, source, protocol, port))
          << "round " << round << " port " << port;
    }
  }
}

TEST(PolicyElementsTest, PeersShareTheirPortsAndANewPeerAddsOneElement) {
  EndpointPolicy policy{.restricted = true, .rules = {{{}, {{nft::kUdp, 1, 65535}}}}};
  for (uint32_t number = 0; number < 1000; ++number) {
    policy.rules[0].peers.push_back(numbered_peer(number));
  }
  const std::vector<MapElement> before = policy_elements("ve1", policy, {});
  EXPECT_EQ(before.size(), 3U + 1000 + 255 + 255);
  policy.rules[0].peers.push_back(numbered_peer(1000));
  const std::vector<MapElement> after = policy_elements("ve1", policy, {});
  EXPECT_EQ(after.size(), before.size() + 1);
  EXPECT_TRUE(std::includes(after.begin(), after.end(), before.begin(), before.end()));
}

TEST(PolicyElementsTest, EditedElementsEqualThoseRenderedFromScratch) {
  std::mt19937 random(3);
  const auto below = [&](size_t bound) { return static_cast<uint32_t>(random() % bound); };
  EndpointPolicy policy{.rules = {{{}, {{nft::kTcp, 80, 80}}}, {{}, {{nft::kUdp, 1, 2}}}, {}}};
  PolicyPeers peers;
  SharedList<MapElement> elements;
  int edits = 0;
  for (int step = 0; step < 3000; ++step) {
    for (uint32_t left = 1 + below(2); left > 0; --left) {
      SharedList<AllowedPeer>& list = policy.rules[below(3)].peers;
      AllowedPeer peer = numbered_peer(below(20));
      peer.any_address = below(20) == 0;
      if (below(4) == 0) peer.addresses.push_back(*Ip::parse("fd00::1"));
      if (list.size() <= below(12)) {
        list.push_back(peer);
      } else {
        list.erase(std::next(list.begin(), below(list.size())));
      }
    }
    policy.restricted = below(50) != 0;
    policy.audit = below(50) == 0;
    policy.replies_only = below(50) == 0;
    policy.rules[0].ports[0].last = below(50) == 0 ? 81 : 80;
    const std::array floating{HeldAddress{numbered_peer(step / 150).mac, Ip::v4(0x0a00'0100)}};
    if (peers.edit(policy, floating, elements)) {
      ++edits;
    } else {
      elements = policy_elements("ve1", policy, floating, {}, &peers);
    }
    ASSERT_TRUE(std::ranges::equal(elements, policy_elements("ve1", policy, floating))) << step;
  }
  EXPECT_GT(edits, 500);
}

TEST(PolicyElementsTest, AFloatingAddressIdentifiesOnlyItsHolder) {
  const AllowedPeer holder = numbered_peer(1), other = numbered_peer(2);
  const std::array floating{HeldAddress{holder.mac, Ip::v4(0x0a00'00ff)}};
  const auto elements =
      policy_elements("ve1", {.restricted = true, .rules = {{{holder, other}, {}}}}, floating);
  EXPECT_TRUE(elements_allow(elements, holder.mac, floating[0].address, nft::kTcp, 80));
  EXPECT_FALSE(elements_allow(elements, other.mac, floating[0].address, nft::kTcp, 80));
}

TEST(PolicyElementsTest, KeysOfAnotherSizeAreNotParsed) {
  const OpenFlow flow{nft::kUdp, true, {Ip(), 53}, {Ip::v6({0xfd}), 40000}};
  Bytes key = flow_element(kAcceptedFlows, "ve1", flow).key;
  EXPECT_EQ(parse_flow_key(key), flow);
  EXPECT_EQ(port_in_key(key), "ve1");
  for (const size_t size : {0U, 16U, 33U, 64U}) {
    key.resize(size);
    EXPECT_FALSE(parse_flow_key(key));
    EXPECT_FALSE(parse_record_key(kPolicyRecords[0], key));
  }
}

}  // namespace
}  // namespace shoal::vxlan
