// What the path checks tell the load balancers, and how soon.
#include "worker/overlay/paths/path_checker_fixture.h"

namespace shoal::worker {
namespace {

using namespace std::chrono_literals;

class PathEvidenceTest : public PathCheckerTest {
 protected:
  void make_all_busy(size_t host, bool busy = true) {
    PathChecker::AttentionChanges attention;
    for (const ProbeTarget& target : hosts_[host].targets) {
      attention[target.path()].busy = busy;
    }
    hosts_[host].core->set_attention(attention, now_);
  }
  size_t failures(size_t host) const {
    return static_cast<size_t>(std::ranges::count(hosts_[host].evidence, PathEvidence::kFails,
                                                  &std::pair<Instant, PathEvidence>::second));
  }
  // Breaks the path between the first two hosts, and repairs it after the first has noticed.
  Duration time_to_notice(bool both) {
    const Instant broken = now_;
    plant(PathState::kBroken, both);
    run(10s);
    const auto [noticed, evidence] = hosts_[0].evidence.back();
    EXPECT_EQ(evidence, PathEvidence::kFails);
    drops_ = nullptr;
    run(20s + Duration(rng_.below(1'000'000'000)));
    EXPECT_EQ(hosts_[0].evidence.back().second, PathEvidence::kPasses);
    return noticed - broken;
  }
};

TEST_F(PathEvidenceTest, ABreakOfABusyPathIsKnownWithinTwoSeconds) {
  mesh(5);
  run(5s);
  make_all_busy(0);
  for (int phase = 0; phase < 12; ++phase) EXPECT_LE(time_to_notice(phase % 2 == 0), 2s);
  EXPECT_EQ(failures(0), 12U);
  drops_direct_notes_ = true;
  for (int phase = 0; phase < 6; ++phase) EXPECT_LE(time_to_notice(true), 2800ms);
}

TEST_F(PathEvidenceTest, ANodeWith64BusyPathsStillNeedsUnderThreeSeconds) {
  create(65);
  for (size_t peer = 1; peer < hosts_.size(); ++peer) link(0, peer);
  apply_links();
  run(40s);
  make_all_busy(0);
  EXPECT_LT(bytes_per_second(0, 20s), 9000U);
  for (int phase = 0; phase < 4; ++phase) EXPECT_LT(time_to_notice(true), 3s);
}

TEST_F(PathEvidenceTest, HeartbeatsEndWithTheTraffic) {
  mesh(4);
  run(5s);
  make_all_busy(0);
  EXPECT_GT(bytes_per_second(0, 60s), PathChecker::kBytesPerSecond);
  make_all_busy(0, false);
  EXPECT_LE(bytes_per_second(0, 60s), PathChecker::kBytesPerSecond);
}

TEST_F(PathEvidenceTest, PausesAndRestartsAtEitherEndAreNoFailure) {
  mesh(2);
  for (int round = 0; round < 300; ++round) {
    make_all_busy(0);
    const size_t host = rng_.below(2);
    latency_ = 50ms * static_cast<int64_t>(rng_.below(4));
    hosts_[host].paused = true;
    run(Duration(rng_.below(6'000'000'000)));
    hosts_[host].paused = false;
    if (rng_.below(5) == 0) restart(host);
    // A starved daemon runs only for moments.
    run(rng_.below(2) == 0 ? 50ms : 4000ms);
  }
  EXPECT_EQ(failures(0) + failures(1), 0U);
}

TEST_F(PathEvidenceTest, RandomLossAndABlackHoleAreNoFailureButCorruptedTcpIs) {
  mesh(2);
  make_all_busy(0);
  run(5s);
  drops_ = [this](size_t, size_t, const ProbeFrame&) { return rng_.below(100) < 30; };
  run(5min);
  plant(PathState::kMtuBlackHole, true);
  run(1min);
  EXPECT_EQ(failures(0), 0U);
  plant(PathState::kTcpCorrupted, true);
  run(20s);
  EXPECT_EQ(hosts_[0].evidence.back().second, PathEvidence::kFails);
}

TEST_F(PathEvidenceTest, AnOldPeerIsSilent) {
  mesh(2);
  hosts_[1].old = true;
  make_all_busy(0);
  run(4s);
  ASSERT_EQ(hosts_[0].evidence.size(), 1U);
  EXPECT_EQ(hosts_[0].evidence[0].second, PathEvidence::kSilent);
  run(1min);
  EXPECT_EQ(hosts_[0].evidence.size(), 1U);
}

TEST_F(PathEvidenceTest, AnAwaitedPathIsCheckedFirst) {
  for (const auto& [peers, time] : {std::pair(3U, 100ms), {100U, 1100ms}}) {
    hosts_.clear();
    create(peers + 1);
    for (size_t peer = 1; peer <= peers; ++peer) link(0, peer);
    apply_links();
    hosts_[0].core->set_attention(
        {{PathKey(id_of(peers), PathTransport::kVxlan), {.awaited = true}}}, now_);
    run(time);
    EXPECT_EQ(seen(0, peers), kWorks) << peers;
  }
}

}  // namespace
}  // namespace shoal::worker
