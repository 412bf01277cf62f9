#include "base/types/zoned_ip.h"

#include <gtest/gtest.h>

namespace shoal {
namespace {

TEST(ZonedIp, KeepsTheZoneOfALinkLocalAddress) {
  for (const char* text : {"192.0.2.1", "2001:db8::1", "fe80::1", "fe80::1%eth0.7", "fe80::1%2"}) {
    const Result<ZonedIp> address = ZonedIp::parse(text);
    ASSERT_TRUE(address.ok()) << text;
    EXPECT_EQ(address->str(), text);
  }
  EXPECT_NE(*ZonedIp::parse("fe80::1%eth0"), *ZonedIp::parse("fe80::1%eth1"));
}

TEST(ZonedIp, RefusesOtherZones) {
  for (const char* text : {"169.254.1.1%eth0", "2001:db8::1%eth0", "fe80::1%", "%eth0",
                           "fe80::1%a\nb", "fe80::1%a%b", "fe80::1%sixteen-letters!"}) {
    EXPECT_FALSE(ZonedIp::parse(text).ok()) << text;
  }
}

}  // namespace
}  // namespace shoal
