#include "worker/overlay/paths/loss_meter.h"

#include <gtest/gtest.h>

#include <map>

#include "base/ports/ports.h"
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

TEST(PathLoss, AQueueThatStallsToTheEndIsNoLoss) {
  for (const bool queues : {true, false}) {
    Instant now{1'000'000'000};
    LossMeter meter({5ms, 100ms, 900ms, 300ms, queues}, now);
    for (uint32_t number = 0; meter.round_due(now); ++number, now = meter.next_deadline(now)) {
      meter.begin_round(0, number, now);
      if (number % 2 == 0) meter.on_reply(ProbeKind::kSmall, number, now);
    }
    // Without queues, half of the flows take a broken link.
    EXPECT_EQ(meter.sample().lost == 0, queues);
  }
}

TEST(PathLoss, ALongAndVaryingRoundTripIsNoLoss) {
  SeededRng rng(1);
  for (int run = 0; run < 100; ++run) {
    const Instant start{1'000'000'000};
    LossMeter meter({5ms, 100ms, 900ms, 300ms}, start);
    std::multimap<Instant, uint32_t> answers;
    uint32_t number = 0;
    for (Instant now = start; !meter.is_done(now); now = now + 5ms) {
      if (meter.round_due(now)) {
        meter.begin_round(0, ++number, now);
        // One probe is really lost, so the measurement runs to its end.
        if (number != 10)
          answers.emplace(now + 200ms + 1ms * static_cast<int64_t>(rng.below(400)), number);
      }
      for (; !answers.empty() && answers.begin()->first <= now; answers.erase(answers.begin())) {
        meter.on_reply(ProbeKind::kSmall, answers.begin()->second, now);
      }
    }
    ASSERT_EQ(meter.sample().lost, 1U) << run;
  }
}

TEST(PathLoss, ABlackHoleThatBeginsOrEndsMeanwhileIsNoLoss) {
  for (const bool begins : {true, false}) {
    Instant now{1'000'000'000};
    LossMeter meter({10ms, 900ms, 900ms, 300ms}, now);
    for (uint32_t number = 0; meter.round_due(now); ++number, now = meter.next_deadline(now)) {
      meter.begin_round(kind_bit(ProbeKind::kFull), number, now);
      meter.on_reply(ProbeKind::kSmall, number, now);
      if ((number < 40) == begins) meter.on_reply(ProbeKind::kFull, number, now);
    }
    EXPECT_GT(meter.sample().sent, 100U);
    EXPECT_EQ(meter.sample().lost, 0U) << begins;
  }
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
