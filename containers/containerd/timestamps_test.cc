#include "containers/containerd/timestamps.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

TEST(ContainerdTimestamps, TimesThatDoNotFitAreClamped) {
  google::protobuf::Timestamp time;
  time.set_seconds(1'700'000'000);
  time.set_nanos(5);
  EXPECT_EQ(nanoseconds_of(time), 1'700'000'000'000'000'005);
  time.set_seconds(-62'135'596'800);  // Go's zero time
  EXPECT_EQ(nanoseconds_of(time), 0);
  time.set_seconds(253'402'300'799);  // the end of the year 9999
  EXPECT_EQ(nanoseconds_of(time), INT64_MAX);
}

}  // namespace
}  // namespace shoal::worker
