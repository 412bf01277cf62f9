#include "model/cron.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::manager {
namespace {

using testing::ElementsAre;

// 2027-01-15 08:00 UTC is a Friday.
std::vector<std::string> first_times(const char* text, size_t count) {
  const Result<Cron> cron = Cron::parse(text);
  if (!cron) return {cron.error().message};
  std::vector<std::string> out;
  for (WallTime time{1'800'000'000'000'000'000}; out.size() < count;) {
    time = cron->next_after(time);
    out.push_back(minute_text(time).substr(0, 16));
  }
  return out;
}

TEST(Cron, FindsTheNextTimes) {
  EXPECT_THAT(first_times("* * * * *", 2), ElementsAre("2027-01-15 08:01", "2027-01-15 08:02"));
  EXPECT_THAT(first_times(" 30\t02 * * *\n", 1), ElementsAre("2027-01-16 02:30"));
  EXPECT_THAT(first_times("*/25 8-9 * * *", 3),
              ElementsAre("2027-01-15 08:25", "2027-01-15 08:50", "2027-01-15 09:00"));
  EXPECT_THAT(first_times("0 0 31 * *", 2), ElementsAre("2027-01-31 00:00", "2027-03-31 00:00"));
  EXPECT_THAT(first_times("0 0 29 FEB *", 2), ElementsAre("2028-02-29 00:00", "2032-02-29 00:00"));
  EXPECT_THAT(first_times("@monthly", 1), ElementsAre("2027-02-01 00:00"));
  for (const char* weekend : {"0 0 * * 0,6", "0 0 * * 6-7", "0 0 * * sat-sun"}) {
    EXPECT_THAT(first_times(weekend, 3),
                ElementsAre("2027-01-16 00:00", "2027-01-17 00:00", "2027-01-23 00:00"));
  }
}

TEST(Cron, AWeekdayWithAStepEndsOnSaturday) {
  EXPECT_EQ(first_times("0 0 * * 1/2", 8), first_times("0 0 * * 1,3,5", 8));
  EXPECT_EQ(first_times("0 0 * * fri/1", 8), first_times("0 0 * * 5,6", 8));
  EXPECT_EQ(first_times("0 0 * * 1-7/2", 8), first_times("0 0 * * 0,1,3,5", 8));
  EXPECT_EQ(first_times("0 0 * * 7/2", 8), first_times("@weekly", 8));
}

TEST(Cron, EitherFieldOfDaysMatchesUnlessOneBeginsWithAStar) {
  EXPECT_THAT(first_times("0 0 20 * mon", 2), ElementsAre("2027-01-18 00:00", "2027-01-20 00:00"));
  EXPECT_THAT(first_times("0 0 */2 * mon", 1), ElementsAre("2027-01-25 00:00"));
}

TEST(Cron, RefusesWithTheReason) {
  const std::pair<const char*, const char*> cases[] = {{"", "has 0"},
                                                       {"0 0 3 * * *", "has 6"},
                                                       {"60 * * * *", "the minute \"60\""},
                                                       {"* 24 * * *", "the hour"},
                                                       {"* * 0 * *", "the day"},
                                                       {"* * * foo *", "the month"},
                                                       {"* * * * 8", "the weekday"},
                                                       {"*/0 * * * *", "the step"},
                                                       {"*/90 * * * *", "the step"},
                                                       {"5-1 * * * *", "runs backwards"},
                                                       {"1, * * * *", "the minute"},
                                                       {"-1 * * * *", "the minute"},
                                                       {"99999999999 * * * *", "the minute"},
                                                       {"0 0 30 2 *", "matches no date"},
                                                       {"@reboot", "is not one of"}};
  for (const auto& [text, reason] : cases) {
    EXPECT_THAT(first_times(text, 1), ElementsAre(testing::HasSubstr(reason))) << text;
  }
}

}  // namespace
}  // namespace shoal::manager
