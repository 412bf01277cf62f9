#include "base/types/overlay_client.h"

#include <gtest/gtest.h>

#include <vector>

namespace shoal {
namespace {

TEST(OverlayClient, OnlyARouteThatWouldBeDivertedIsRefused) {
  const std::vector<Prefix> subnets{*Prefix::parse("10.0.1.0/24"), *Prefix::parse("fd01::/64")};
  const auto check = [&subnets](const char* route) {
    const std::vector<UsedPrefix> used{{*Prefix::parse(route), "interface eth0"}};
    return check_subnets_unused("shop", subnets, used);
  };
  for (const char* route : {"0.0.0.0/0", "0.0.0.0/1", "8000::/1", "10.0.2.0/24", "fd02::/64"}) {
    EXPECT_TRUE(check(route).ok()) << route;
  }
  for (const char* route : {"10.0.0.0/8", "10.0.1.53/32", "fc00::/7", "fd01::/64"}) {
    const Status checked = check(route);
    ASSERT_FALSE(checked.ok()) << route;
    EXPECT_TRUE(checked.error().message.contains(route));
    EXPECT_TRUE(checked.error().message.contains("interface eth0"));
  }
}

}  // namespace
}  // namespace shoal
