#include "worker/kernel/allow_lists.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

vxlan::EdgeRule tcp_edge_rule(const std::string& peers, uint16_t first, uint16_t last) {
  return {*Prefix::parse(peers), vxlan::nft::kTcp, first, last};
}

TEST(AllowLists, ATextThatCannotBeParsedAllowsNothing) {
  EXPECT_THAT(rules_of({.outgoing = true, .text = "10.0.0.0/8, example.org"}), testing::IsEmpty());
}

TEST(AllowLists, DirectRoutingUsesTheTargetsOfThePublishedPorts) {
  const std::vector<PortTranslation> ports = {{vxlan::nft::kTcp, 8000, 8009, 80},
                                              {vxlan::nft::kUdp, 8005, 8005, 53}};
  EXPECT_THAT(rules_of({.text = "10.0.0.0/8:8005-9000, 10.0.0.0/8:80", .translations = ports}),
              testing::ElementsAre(tcp_edge_rule("10.0.0.0/8", 85, 89)));
}

TEST(AllowLists, ARelayedClientKeepsItsPorts) {
  EXPECT_THAT(rules_of({.text = "[::1]:80", .relayed = true}),
              testing::ElementsAre(tcp_edge_rule("::1/128", 80, 80),
                                   tcp_edge_rule("127.0.0.1/32", 80, 80)));
}

TEST(AllowLists, NumbersFollowTheRulesAndOutlastTheProcess) {
  AllowLists lists;
  const uint32_t audited = lists.use({.text = "10.0.0.1", .audit = true});
  const uint32_t enforced = lists.use({.text = "10.0.0.1"});
  EXPECT_NE(audited, enforced);
  EXPECT_EQ(AllowLists().use({.text = "10.0.0.1"}), enforced);
  std::vector<vxlan::MapElement> elements;
  lists.collect(elements);
  EXPECT_EQ(elements.size(), 3U);
  elements.clear();
  lists.use({.text = "10.0.0.1"});
  lists.collect(elements);
  EXPECT_EQ(elements.size(), 1U);
}

}  // namespace
}  // namespace shoal::worker
