#include "worker/overlay/paths/loss_meter.h"

#include <gtest/gtest.h>

#include "worker/overlay/paths/examination.h"

namespace shoal::worker {
namespace {

using namespace std::chrono_literals;

TEST(PathLoss, AnswersThatOvertakeEachOtherAreNoLoss) {
  Instant now{1'000'000'000};
  LossMeter meter({5ms, 100ms, 900ms, 300ms}, now);
  // One of two queues stalls, and the other answers at once.
  for (uint32_t number = 0; number < 40; ++number, now = meter.next_deadline(now)) {
    meter.begin_round(0, number, now);
    if (number % 2 == 0) meter.on_reply(ProbeKind::kSmall, number, now);
  }
  for (uint32_t number = 1; !meter.is_done(now); number += 2) {
    meter.on_reply(ProbeKind::kSmall, number, now);
  }
  EXPECT_EQ(meter.sample().sent, 20U);
  EXPECT_EQ(meter.sample().lost, 0U);
}

TEST(PathLoss, AFaultOfOneKindNeedsEnoughAnswersToExcludeChance) {
  using enum PathState;
  const struct {
    PathState steps;
    LossSample sample;  // sent, lost, gaps, small answers
    PathState expected;
  } cases[] = {
      {kHealthy, {60, 0, 0, 20}, kHealthy},
      {kHealthy, {200, 90, 1, 40}, kHealthy},
      {kHealthy, {200, 4, 4, 66}, kHealthy},
      {kHealthy, {200, 40, 30, 50}, kLossy},
      {kUnknown, {100, 90, 9, 4}, kLossy},
      {kUnknown, {}, kUnknown},
      {kBroken, {}, kBroken},
      {kMtuBlackHole, {8, 0, 0, 4}, kMtuBlackHole},
      {kMtuBlackHole, {120, 40, 30, 40}, kMtuBlackHole},
      {kMtuBlackHole, {120, 105, 14, 8}, kLossy},
      {kTcpCorrupted, {60, 57, 2, 3}, kUnknown},
  };
  for (const auto& [steps, sample, expected] : cases) {
    EXPECT_EQ(weigh_loss({steps}, sample, 5).state, expected) << sample.lost << "/" << sample.sent;
  }
}

}  // namespace
}  // namespace shoal::worker
