#include "worker/kernel/look.h"

#include <gtest/gtest.h>

#include <set>

namespace shoal::worker {
namespace {

std::set<int> first_numbers(int count) {
  std::set<int> out;
  for (int number = 0; number < count; ++number) out.insert(number);
  return out;
}

TEST(ScanRound, ChecksASmallHostWholeInEveryPeriod) {
  ScanRound<int> scan;
  for (const int size : {0, 1, 16, 16}) {
    const auto slice = scan.next(first_numbers(size));
    EXPECT_TRUE(slice.starts_round);
    EXPECT_EQ(slice.keys.size(), static_cast<size_t>(size));
  }
}

TEST(ScanRound, ChecksEachKeyOnceInABoundedRound) {
  for (const int size : {17, 100, 300, 1000}) {
    const std::set<int> all = first_numbers(size);
    ScanRound<int> scan;
    std::vector<int> checked;
    int periods = 0;
    for (auto slice = scan.next(all); periods == 0 || !slice.starts_round; slice = scan.next(all)) {
      ASSERT_LE(++periods, 128) << size;
      EXPECT_LE(slice.keys.size(), 16U) << size;
      checked.insert(checked.end(), slice.keys.begin(), slice.keys.end());
    }
    EXPECT_EQ(checked, std::vector<int>(all.begin(), all.end())) << size;
  }
}

TEST(ScanRound, GoesOnAfterAKeyThatWasRemoved) {
  std::set<int> all = first_numbers(300);
  ScanRound<int> scan;
  const int last = scan.next(all).keys.back();
  all.erase(last);
  const auto slice = scan.next(all);
  EXPECT_FALSE(slice.starts_round);
  EXPECT_EQ(slice.keys.front(), last + 1);
}

}  // namespace
}  // namespace shoal::worker
