#include "diagnose/verdict/host/disk_check.h"

#include <gmock/gmock.h>

namespace shoal::diagnose::host_check {
namespace {

TEST(DiskCheck, WarnsBelowTheReserveUntilTwiceAsMuchIsFree) {
  struct Reading {
    uint64_t mebibytes;
    uint64_t free;
    uint64_t free_inodes;  // of a million
    const char* words;     // empty: no warning
    bool read_only = false;
  };
  const std::vector<Reading> readings = {
      {100'000, 600, 500'000, ""},  // 99.4% full, but with room for images
      {100'000, 511, 500'000, "free space"},
      {100'000, 1023, 500'000, "free space"},
      {100'000, 1024, 500'000, ""},
      {100'000, 600, 10'000, ""},
      {100'000, 600, 9999, "free inodes"},
      {100'000, 600, 19'999, "free inodes"},
      {100'000, 600, 20'000, ""},
      {4, 3, 500'000, ""},
      {4, 0, 500'000, "free space"},
      {4, 3, 500'000, ""},
      {4, 3, 500'000, "read-only", true},
  };
  DiskCheck check;
  for (const Reading& each : readings) {
    SCOPED_TRACE(&each - readings.data());
    const DiskFacts disk{
        "the state directory", "/x",          1, each.mebibytes << 20, each.free << 20, 1'000'000,
        each.free_inodes,      each.read_only};
    const std::vector<HealthWarning> warnings = check.check({disk, disk});
    ASSERT_EQ(warnings.size(), *each.words == '\0' ? 0U : 1U);
    if (!warnings.empty()) {
      EXPECT_THAT(warnings[0].cause, testing::HasSubstr(each.words));
    }
  }
  EXPECT_TRUE(check.check({DiskFacts{}}).empty()) << "a file system that reports no sizes";
}

}  // namespace
}  // namespace shoal::diagnose::host_check
