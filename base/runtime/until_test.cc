#include "base/runtime/until.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>

namespace shoal {
namespace {

constexpr WallTime kNow{int64_t{1'800'000'000} * 1'000'000'000};

int64_t parsed(std::string_view text) {
  const auto time = parse_until(text, kNow);
  EXPECT_TRUE(time.ok()) << text;
  return time.ok() ? time->nanoseconds : -1;
}

TEST(ParseUntil, DurationsDatesAndSeconds) {
  EXPECT_EQ(parsed("24h"), kNow.nanoseconds - int64_t{24} * 3600 * 1'000'000'000);
  EXPECT_EQ(parsed("1h30m"), kNow.nanoseconds - int64_t{5400} * 1'000'000'000);
  EXPECT_EQ(parsed("1767323045"), 1'767'323'045'000'000'000);
  EXPECT_EQ(parsed("1767323045.5"), 1'767'323'045'500'000'000);
  EXPECT_EQ(parsed("2026-01-02T03:04:05Z"), 1'767'323'045'000'000'000);
  EXPECT_EQ(parsed("2026-01-02T03:04:05.000000006Z"), 1'767'323'045'000'000'006);
  EXPECT_EQ(parsed("2026-01-02T05:04:05+02:00"), 1'767'323'045'000'000'000);
  EXPECT_EQ(parsed("2026-01-01T23:34-03:30"), 1'767'323'040'000'000'000);
}

TEST(ParseUntil, WithoutAZoneItIsTheLocalOne) {
  setenv("TZ", "UTC-2", 1);  // two hours ahead
  tzset();
  EXPECT_EQ(parsed("2026-01-02T05:04:05"), 1'767'323'045'000'000'000);
  EXPECT_EQ(parsed("2026-01-02"), 1'767'304'800'000'000'000);
  unsetenv("TZ");
  tzset();
}

TEST(ParseUntil, RefusesWhatIsNoTime) {
  for (const char* text : {"", "soon", "-1", "2026-13-01", "2026-01-02T", "2026-01-02Tx",
                           "2026-01-02T03:04:05.Z", "2026-01-02T03:04:05+2", "99999999999999999999",
                           "1767323045.", "1.0000000000", "2026-02-31", "9999-12-31"}) {
    const auto time = parse_until(text, kNow);
    ASSERT_FALSE(time.ok()) << text;
    EXPECT_EQ(time.error().code, ErrorClass::kInvalidArgument);
  }
}

}  // namespace
}  // namespace shoal
