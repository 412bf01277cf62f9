#include "diagnose/verdict/host/kernel_limits.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::diagnose {
namespace {

std::string text_or_nothing(const std::optional<HealthWarning>& warning) {
  return warning ? warning->code.name() + " " + warning->text() : "";
}

uint64_t conntrack_minimum(uint64_t memory) {
  for (const SysctlMinimum& minimum : sysctl_minimums(memory)) {
    if (minimum.key.ends_with("nf_conntrack_max")) return minimum.value;
  }
  return 0;
}

TEST(KernelLimits, TheConntrackTableGrowsWithTheMemoryUpToALimit) {
  EXPECT_EQ(conntrack_minimum(uint64_t{256} << 20), 32'768U);
  EXPECT_EQ(conntrack_minimum(uint64_t{1} << 40), 262'144U);
}

TEST(KernelLimits, UsageIsReportedFromNinetyPercentWithAStableText) {
  EXPECT_FALSE(check_usage(KernelResource::kConntrack, 899, 1000));
  EXPECT_THAT(text_or_nothing(check_usage(KernelResource::kConntrack, 900, 1000)),
              testing::StartsWith("conntrack-table-full at least 90% of the 1000"));
  EXPECT_EQ(check_usage(KernelResource::kThreads, 900, 1000),
            check_usage(KernelResource::kThreads, 1001, 1000));
  EXPECT_FALSE(check_usage(KernelResource::kConntrack, 5, 0)) << "unlimited or unknown";
  EXPECT_FALSE(check_usage(KernelResource::kHostFiles, 5000, INT64_MAX));
}

TEST(KernelLimits, AWarningLastsUntilTheUsageIsWellBelowItsThreshold) {
  EXPECT_THAT(text_or_nothing(check_usage(KernelResource::kConntrack, 800, 1000, true)),
              testing::HasSubstr("at least 80%"));
  EXPECT_FALSE(check_usage(KernelResource::kConntrack, 799, 1000, true));
  NeighborCheck check(Family::kV4);
  EXPECT_TRUE(check.check({512, 1024, 0}, {}));
  EXPECT_TRUE(check.check({341, 1024, 0}, {}));
  EXPECT_FALSE(check.check({340, 1024, 0}, {}));
  EXPECT_FALSE(check.check({511, 1024, 0}, {}));
}

TEST(KernelLimits, ADefaultNeighborTableIsReportedBeforeItOverflows) {
  NeighborCheck check(Family::kV6);
  EXPECT_FALSE(check.check({511, 1024, 0}, {}));
  EXPECT_THAT(text_or_nothing(check.check({512, 1024, 0}, {})),
              testing::HasSubstr("net.ipv6.neigh.default.gc_thresh3=65536"));
  EXPECT_FALSE(check.check({60'000, 65'536, 0}, {})) << "most of them may be permanent";
}

TEST(KernelLimits, AnOverflowIsReportedUntilItIsOldOrTheLimitIsRaised) {
  NeighborCheck check(Family::kV4);
  const Instant later = Instant() + NeighborCheck::kOverflowMemory;
  EXPECT_FALSE(check.check({10, 65'536, 7}, {})) << "it overflowed before the daemon started";
  EXPECT_THAT(text_or_nothing(check.check({10, 65'536, 8}, {})),
              testing::HasSubstr("gc_thresh3=131072"));
  EXPECT_TRUE(check.check({10, 65'536, 8}, later - std::chrono::seconds(1)));
  EXPECT_FALSE(check.check({10, 65'536, 8}, later));
  EXPECT_TRUE(check.check({10, 65'536, 9}, later));
  EXPECT_FALSE(check.check({10, 131'072, 9}, later));
}

}  // namespace
}  // namespace shoal::diagnose
