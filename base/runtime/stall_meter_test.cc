#include "base/runtime/stall_meter.h"

#include <gtest/gtest.h>

#include <thread>

#include "base/runtime/log_output.h"
#include "base/runtime/strand.h"

namespace shoal {
namespace {

using namespace std::chrono_literals;

TEST(StallMeter, JobsThatAreLateTogetherAreOneStall) {
  StallMeter meter;
  const Instant start = Instant{} + 1h;
  EXPECT_FALSE(meter.on_finished(start, start + 499ms));
  EXPECT_EQ(meter.totals().stalls, 0U);
  EXPECT_EQ(meter.on_finished(start + 1s, start + 4s), Duration(3s));
  EXPECT_FALSE(meter.on_finished(start + 2s, start + 5s));
  EXPECT_EQ(meter.totals().stalls, 1U);
  EXPECT_EQ(meter.totals().time, 4s);
}

TEST(StallMeter, CountsEveryStallAndLimitsTheReports) {
  StallMeter meter;
  int reports = 0;
  for (Instant due; due < Instant{} + 2 * kStallReportInterval; due = due + 2s) {
    reports += meter.on_finished(due, due + 1s) ? 1 : 0;
  }
  EXPECT_EQ(reports, 2);
  EXPECT_EQ(meter.totals().stalls, 30U);
}

TEST(StallMeter, OnlyTheMeteredStrandCounts) {
  Strand strand;
  strand.start("metered");
  const auto stall = [&strand] {
    strand.post([] { std::this_thread::sleep_for(kStallThreshold); });
    strand.call([] {});
  };
  stall();
  EXPECT_EQ(strand_stalls().stalls, 0U);
  strand.call(meter_this_strand);
  stall();
  EXPECT_GE(strand_stalls().time, kStallThreshold);
  EXPECT_NE(log::recent_lines().find("the main strand stalled duration_ms="), std::string::npos);
}

}  // namespace
}  // namespace shoal
