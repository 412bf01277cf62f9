#include "worker/dataplane/process/beacon_sender.h"

#include <gtest/gtest.h>

namespace shoal::worker::dataplane {
namespace {

class BeaconSenderTest : public testing::Test {
 protected:
  using Seconds = std::chrono::seconds;
  using Milliseconds = std::chrono::milliseconds;
  static constexpr uint16_t kEarly = 1;
  static constexpr uint16_t kLate = 2;

  BeaconSenderTest() { set_targets(); }

  void set_targets() {
    const NodeId self(std::string(kIdLength, 'a'));
    request(SetBeacons{self, {{{Ip::v4(1), kEarly}, {}, true}, {{Ip::v4(1), kLate}, {}, false}}});
  }
  void request(PresenceRequest request) {
    sender_.renew(now_ + hold_);
    sender_.handle(std::move(request), now_);
    tick();
  }
  void tick() {
    for (const auto& datagram : sender_.tick(now_, WallTime() + (now_ - Instant()))) {
      (datagram.to.port == kEarly ? early_ : late_).push_back(now_);
      if (datagram.to.port == kEarly && parse_beacon(datagram.bytes).value().daemon_runs) {
        said_runs_.push_back(now_);
      }
    }
  }
  void stall(Duration time) {
    const Instant end = now_ + time;
    while (sender_.next_deadline() <= end) {
      now_ = sender_.next_deadline();
      tick();
    }
    now_ = end;
  }
  void run(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      request(Pulse());
      stall(kPulseInterval);
    }
  }
  void crash() {
    sender_.release(now_);
    tick();
  }
  // Expects a beacon in every interval, from `first` until just before `end`.
  static void expect_beacons(const std::vector<Instant>& sent, Instant first, Instant end) {
    std::vector<Instant> expected;
    for (; first < end; first = first + kBeaconInterval) expected.push_back(first);
    EXPECT_EQ(sent, expected);
  }

  SeededRng rng_{1};
  BeaconSender sender_{rng_};
  Duration hold_ = Seconds(900);
  const Instant start_{1'000'000'000'000};
  Instant now_ = start_;
  std::vector<Instant> early_;
  std::vector<Instant> late_;
  std::vector<Instant> said_runs_;
};

TEST_F(BeaconSenderTest, ARunningDaemonCausesNoBeaconAndNoWakeUp) {
  for (int i = 0; i < 100; ++i) {
    request(Pulse());
    ASSERT_GT(sender_.next_deadline(), now_ + kPulseInterval);
    stall(kPulseInterval);
  }
  EXPECT_TRUE(early_.empty() && late_.empty());
}

TEST_F(BeaconSenderTest, AStallReachesTheEarlyTargetsFirstAndIsOutlasted) {
  stall(Seconds(40));
  run(60);
  expect_beacons(early_, start_ + Milliseconds(1500), start_ + Seconds(60));
  expect_beacons(late_, start_ + Seconds(15), start_ + Seconds(60));
}

TEST_F(BeaconSenderTest, EverySecondBeaconAfterAStallSaysThatTheDaemonRuns) {
  stall(Seconds(5));
  const Instant recovered = now_;
  run(30);
  ASSERT_GE(said_runs_.size(), 2U);
  EXPECT_GE(said_runs_.front(), recovered + BeaconSender::kAnswerTime);
  EXPECT_EQ(said_runs_[1] - said_runs_[0], kBeaconInterval);
}

TEST_F(BeaconSenderTest, ADaemonThatRunsInBurstsLeavesNoGap) {
  for (int i = 0; i < 10; ++i) {
    stall(Seconds(4));
    run(5);
  }
  expect_beacons(early_, start_ + Milliseconds(1500), now_ + Duration(1));
  EXPECT_TRUE(late_.empty());
}

TEST_F(BeaconSenderTest, TheRestartOfAHungDaemonLeavesNoGap) {
  stall(Seconds(5));
  crash();
  stall(Seconds(5));
  set_targets();
  run(30);
  expect_beacons(early_, start_ + Milliseconds(1500), start_ + Seconds(13));
  expect_beacons(late_, start_ + Milliseconds(5500), start_ + Seconds(13));
}

TEST_F(BeaconSenderTest, ABlockedStrandDoesNotExtendTheHoldTime) {
  for (int i = 0; i < 1000; ++i) {
    sender_.renew(now_ + hold_);
    stall(Seconds(1));
  }
  crash();
  stall(Seconds(10));
  expect_beacons(early_, start_ + Milliseconds(1500), start_ + hold_);
}

TEST_F(BeaconSenderTest, AShorterHoldTimeAppliesImmediately) {
  sender_.renew(now_ + Seconds(5));
  stall(Seconds(60));
  expect_beacons(early_, start_ + Milliseconds(1500), start_ + Seconds(5));
}

TEST_F(BeaconSenderTest, ANodeWithoutWorkloadsSendsNothing) {
  request(SetBeacons());
  EXPECT_TRUE(sender_.idle());
  EXPECT_EQ(sender_.next_deadline(), Instant::max());
  stall(Seconds(60));
  set_targets();
  run(5);
  EXPECT_TRUE(early_.empty() && late_.empty());
}

}  // namespace
}  // namespace shoal::worker::dataplane
