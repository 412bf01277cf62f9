#include "vxlan/filter/edge_table.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>

#include "vxlan/filter/edge_sets.h"

namespace shoal::vxlan {
namespace {

constexpr uint32_t kEdgeList = 7;

// The kernel compares each field of a range on its own. In IPv4, every field has four bytes.
bool edge_element_holds(const MapElement& element, const Fields& key) {
  const Bytes& last = element.key_end.empty() ? element.key : element.key_end;
  for (size_t at = 0; at < key.bytes().size(); at += 4) {
    const auto field = [at](const Bytes& all) {
      const ByteView part = ByteView(all).subspan(at, 4);
      return Bytes(part.begin(), part.end());
    };
    const Bytes value = field(key.bytes());
    if (value < field(element.key) || value > field(last)) return false;
  }
  return true;
}

std::vector<EdgeRule> random_edge_rules(std::mt19937& random) {
  const auto below = [&](uint32_t bound) { return static_cast<uint16_t>(random() % bound); };
  std::vector<EdgeRule> rules(below(8));
  for (EdgeRule& rule : rules) {
    const auto length = static_cast<uint8_t>(29 + below(4));
    if (below(6) != 0) rule.peers = Prefix{Ip::v4(below(8)), length}.network();
    if (below(6) == 0) continue;
    rule.protocol = below(2) == 0 ? nft::kTcp : nft::kUdp;
    rule.first_port = static_cast<uint16_t>(UINT16_MAX - below(5));
    rule.last_port = static_cast<uint16_t>(rule.first_port + below(65'536U - rule.first_port));
  }
  return rules;
}

void expect_same_verdict(const std::vector<EdgeRule>& rules,
                         const std::vector<MapElement>& elements, const Ip& peer, uint8_t protocol,
                         uint16_t port) {
  const auto matches = [&](std::string_view set, Fields key) {
    key.mark(kEdgeList);
    const auto count = std::ranges::count_if(elements, [&](const MapElement& each) {
      return each.map == set && edge_element_holds(each, key);
    });
    EXPECT_LE(count, 1) << "elements of " << set << " overlap";
    return count > 0;
  };
  const auto allows = [&](bool internet) {
    return std::ranges::any_of(rules, [&](const EdgeRule& rule) {
      const bool has_port =
          rule.protocol == protocol && rule.first_port <= port && port <= rule.last_port;
      return (rule.peers ? !internet && rule.peers->contains(peer) : internet) &&
             (rule.protocol == 0 || has_port);
    });
  };
  const Fields with_port = Fields().ip(peer).protocol(protocol).port(port);
  const std::set<bool> found = {
      matches(edge::kExact.v4, with_port), matches(edge::kRanges.v4, with_port),
      matches(edge::kHost.v4, Fields().ip(peer)), matches(edge::kSubnets.v4, Fields().ip(peer))};
  EXPECT_EQ(found.contains(true), allows(false));
  EXPECT_EQ(matches(edge::kInternetPorts, Fields().protocol(protocol).port(port)) ||
                matches(edge::kInternet, {}),
            allows(true));
}

TEST(EdgeLists, MatchWhatTheirRulesMatchAndNeverOverlap) {
  for (uint32_t seed = 0; seed < 100 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    const std::vector<EdgeRule> rules = random_edge_rules(random);
    const std::vector<MapElement> elements = *list_elements(kEdgeList, rules, false);
    for (uint32_t probe = 0; probe < 9 * 6 * 2; ++probe) {
      expect_same_verdict(rules, elements, Ip::v4(probe % 9), probe < 54 ? nft::kTcp : nft::kUdp,
                          static_cast<uint16_t>(UINT16_MAX - probe / 9 % 6));
    }
  }
}

TEST(EdgeLists, RefuseRangesThatMultiplyBeyondTheBound) {
  std::vector<EdgeRule> rules;
  for (uint16_t i = 1; i <= 600; ++i) rules.push_back({Prefix{Ip::v4(i), 32}, nft::kTcp, i, 9000});
  EXPECT_EQ(list_elements(kEdgeList, rules, false).error().code, ErrorClass::kResourceExhausted);
}

TEST(EdgeRecords, HaveAPortOnlyIfTheirProtocolHasPorts) {
  const Ip local = *Ip::parse("fd00::2");
  const Ip peer = *Ip::parse("2001:db8::1");
  const auto parse = [&](uint8_t protocol) {
    return parse_edge_record(Fields().ip(local).ip(peer).protocol(protocol).port(443).bytes())
        .value_or(EdgeRecord());
  };
  EXPECT_EQ(parse(nft::kTcp).local, local);
  EXPECT_EQ(parse(nft::kTcp).peer, peer);
  EXPECT_EQ(parse(nft::kTcp).port, 443);
  EXPECT_EQ(parse(nft::kIcmp6).port, 0);
  EXPECT_FALSE(parse_edge_record(Bytes(12)));
}

}  // namespace
}  // namespace shoal::vxlan
