#include "base/runtime/health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::health {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

const HealthWarning kDisk{Code::kDiskFull, "the disk is full", "free some space"};
const HealthWarning kClock{Code::kClockSkew, "the clock is wrong", "set it"};

TEST(Health, ASourceReplacesOnlyItsOwnWarnings) {
  Source first;
  Source second;
  first.raise(kDisk);
  second.set({kDisk, kClock});
  EXPECT_THAT(current(), ElementsAre(kClock, kDisk));
  second.clear();
  EXPECT_THAT(current(), ElementsAre(kDisk));
  first.raise(kClock);
  EXPECT_THAT(current(), ElementsAre(kClock));
}

TEST(Health, WarningsEndWithTheirSource) {
  {
    Source source;
    source.raise(kDisk);
  }
  EXPECT_THAT(current(), IsEmpty());
}

}  // namespace
}  // namespace shoal::health
