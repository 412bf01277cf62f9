#include "worker/supply/supply_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using ::testing::HasSubstr;

constexpr uint64_t kGibibyte = uint64_t{1} << 30;

TEST(SupplyRules, AReceiptSurvivesItsLabel) {
  const ImageReceipt receipt{1234567890123456789, "[fd00::1]:2377", true};
  EXPECT_EQ(decode_receipt(encode_receipt(receipt)), receipt);
  EXPECT_EQ(decode_receipt("nonsense"), ImageReceipt());
}

TEST(SupplyRules, TheTagThatWasSetLastWins) {
  EXPECT_EQ(newest_claim({{"a", {1, "a"}}, {"b", {2, "b"}}}), 1U);
  EXPECT_EQ(newest_claim({{"b", {1, "b"}}, {"c", {2, "a"}}}), 1U) << "a copy of a lost manager's";
  EXPECT_EQ(newest_claim({{"b", {1, "a"}}, {"", {2, "a"}}}), 1U) << "a stale copy must not win";
}

TEST(SupplyRules, AnOriginalBeatsItsCopiesEvenIfItsClockWentBack) {
  EXPECT_EQ(newest_claim({{"b", {9, "a"}}, {"a", {1, "a"}}, {"", {9, "a"}}}), 1U);
}

TEST(SupplyRules, ARefusedLoginCoversItsRegistryButOnDockerHubOnlyItsRepository) {
  EXPECT_TRUE(refusal_covers("r.example/app:2", "r.example/other:1"));
  EXPECT_FALSE(refusal_covers("r.example/app:2", "s.example/app:2"));
  EXPECT_TRUE(refusal_covers("docker.io/me/app:2", "docker.io/me/app:1"));
  EXPECT_FALSE(refusal_covers("docker.io/library/mine:1", "docker.io/library/nginx:1"));
}

TEST(SupplyRules, AWorkerMayUseAllFreeSpace) {
  const DiskSpace disk{1, kGibibyte, 100 * kGibibyte};
  EXPECT_TRUE(check_image_fits(kGibibyte, disk, std::nullopt).ok());
  EXPECT_THAT(check_image_fits(kGibibyte + 1, disk, std::nullopt).error().message,
              HasSubstr("has only 1024 MiB free"));
}

TEST(SupplyRules, AManagerKeepsAReserveForRaft) {
  const DiskSpace disk{1, 3 * kGibibyte, 100 * kGibibyte};
  EXPECT_TRUE(check_image_fits(kGibibyte, disk, disk).ok());
  EXPECT_THAT(check_image_fits(kGibibyte + 1, disk, disk).error().message,
              HasSubstr("keeps 2048 MiB for Raft"));
  EXPECT_FALSE(check_image_fits(kGibibyte + 1, std::nullopt, disk).ok());
  EXPECT_EQ(raft_reserve({1, 0, 10 * kGibibyte}), kGibibyte);
}

TEST(SupplyRules, AnImageOnAnotherDiskCountsOnlyOnceTheReserveIsGone) {
  const DiskSpace images{2, 50 * kGibibyte, 100 * kGibibyte};
  EXPECT_TRUE(check_image_fits(9 * kGibibyte, images, {{1, 3 * kGibibyte, 99 * kGibibyte}}).ok());
  EXPECT_FALSE(check_image_fits(1, images, {{1, kGibibyte, 99 * kGibibyte}}).ok());
  EXPECT_TRUE(check_image_fits(0, images, {{1, 0, 99 * kGibibyte}}).ok()) << "nothing is written";
}

TEST(SupplyRules, AnOversizedImageIsRefusedEvenIfTheFreeSpaceIsUnknown) {
  EXPECT_THAT(check_image_fits(kMaxSuppliedImageBytes + 1, {}, {}).error().message,
              HasSubstr("supplies at most"));
}

}  // namespace
}  // namespace shoal::worker
