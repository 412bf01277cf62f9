#include <memory>

#include "worker/overlay/paths/path_checker_fixture.h"
#include "worker/overlay/paths/probe_number.h"

namespace shoal::worker {
namespace {

using namespace std::chrono_literals;

constexpr std::array kFaults = {PathState::kBroken, PathState::kMtuBlackHole,
                                PathState::kTcpCorrupted};

TEST_F(PathCheckerTest, BothEndsNameEachFaultAndItsDirectionAndNothingElse) {
  mesh(5);
  for (int phase = 0; phase < 10; ++phase) {
    for (const PathState fault : kFaults) {
      for (const bool both : {false, true}) {
        run(3s + phase * 650ms);
        for (Host& host : hosts_) host.changes.clear();
        plant(fault, both);
        run(14s);
        ASSERT_EQ(seen(0, 1), Seen(fault, both ? PathDirection::kBoth : PathDirection::kOutbound));
        ASSERT_EQ(seen(1, 0), Seen(fault, both ? PathDirection::kBoth : PathDirection::kInbound));
        run(10s + phase * 350ms);
        drops_ = nullptr;
        run(3s);
        ASSERT_EQ(seen(0, 1), kWorks);
        ASSERT_EQ(seen(1, 0), kWorks);
        ASSERT_EQ(changes(), 4U) << "each end reports one break and one recovery";
      }
    }
  }
}

TEST_F(PathCheckerTest, APathThatNeverWorkedIsReported) {
  plant(PathState::kBroken, true);
  mesh(2);
  run(6s);
  EXPECT_EQ(seen(0, 1), Seen(PathState::kBroken, PathDirection::kBoth));
}

TEST_F(PathCheckerTest, AFaultThatBeginsDuringTheIntroductionIsReportedRightAtBothEnds) {
  for (const PathState fault : {PathState::kBroken, PathState::kTcpCorrupted}) {
    for (size_t passing = 0; passing < 12; ++passing) {
      hosts_.clear();
      plant(fault, true);
      const auto left = std::make_shared<size_t>(passing);
      drops_ = [drops = drops_, left](size_t from, size_t to, const ProbeFrame& frame) {
        return *left == 0 ? drops(from, to, frame) : (--*left, false);
      };
      mesh(2);
      while (*left != 0) run(resolution_);
      run(14s);
      for (const Host& host : hosts_) {
        ASSERT_EQ(host.changes.size(), 1U) << passing;
        EXPECT_EQ(host.changes[0].status.state, fault) << passing;
        EXPECT_EQ(host.changes[0].status.direction, PathDirection::kBoth) << passing;
      }
    }
  }
}

TEST_F(PathCheckerTest, ThirtyNodesFindABrokenPathInTime) {
  mesh(30);
  run(30s);
  for (int phase = 0; phase < 8; ++phase) {
    plant(PathState::kBroken, false);
    run(14s);
    ASSERT_EQ(seen(0, 1), Seen(PathState::kBroken, PathDirection::kOutbound));
    drops_ = nullptr;
    run(8s + phase * 1100ms);
    ASSERT_EQ(seen(0, 1), kWorks);
  }
}

TEST_F(PathCheckerTest, ACheckOnDemandNamesEachFaultFromEitherEnd) {
  mesh(2);
  EXPECT_EQ(check(0), kWorks) << "even before the first round";
  for (const Duration latency : {0ms, 100ms}) {
    latency_ = latency;
    for (const PathState fault : kFaults) {
      plant(fault, false);
      EXPECT_EQ(check(1), Seen(fault, PathDirection::kInbound));
      EXPECT_EQ(check(0), Seen(fault, PathDirection::kOutbound));
      drops_ = nullptr;
      EXPECT_EQ(check(0), kWorks);
      run(5s);
    }
  }
}

TEST_F(PathCheckerTest, APeerThatCannotAnswerIsNeverBroken) {
  mesh(2);
  hosts_[1].old = true;
  run(60s);
  EXPECT_EQ(check(0), kNotKnown);
  EXPECT_EQ(hosts_[0].core->totals().bytes_sent, 0U) << "an old peer gets no frames";
  EXPECT_LT(hosts_[0].notes, 20U);
  hosts_[1].old = false;
  for (const Duration pause : {1s, 3s, 4s, 20s}) {
    run(10s);
    EXPECT_EQ(seen(0, 1), kWorks);
    hosts_[1].paused = true;
    run(pause);
    hosts_[1].paused = false;
    run(10s);
    restart(1);
    run(10s);
    hosts_[1].core->set_targets({}, now_);
    run(pause);
    apply_links();
  }
  EXPECT_EQ(changes(), 0U);
}

TEST_F(PathCheckerTest, AWarningEndsWhenThePeerGoes) {
  plant(PathState::kBroken, true);
  mesh(2);
  run(6s);
  hosts_[1].down = true;
  hosts_[1].core->set_targets({}, now_);
  run(1100ms);
  for (const Host& host : hosts_) {
    ASSERT_EQ(host.changes.size(), 2U);
    EXPECT_EQ(host.changes.back().status.state, PathState::kUnknown);
  }
}

TEST_F(PathCheckerTest, RandomLossIsNamedAndIsNoOtherFault) {
  for (const auto& [percent, latency] : {std::pair(10U, 200ms), {20U, 0ms}, {50U, 0ms}}) {
    drops_ = [this, rate = percent](size_t, size_t, const ProbeFrame&) {
      return rng_.below(100) < rate;
    };
    latency_ = latency;
    resolution_ = 10ms;
    hosts_.clear();
    in_flight_.clear();
    mesh(2);
    run(4min);
    for (int checks = 0; checks < 40; ++checks) {
      ASSERT_EQ(check(0).first, PathState::kLossy) << percent;
    }
    for (const Host& host : hosts_) {
      ASSERT_EQ(host.changes.size(), 1U) << percent;
      EXPECT_EQ(host.changes[0].status.state, PathState::kLossy) << percent;
    }
    const PathStatus& path = hosts_[0].checked.at(0).status;
    EXPECT_NEAR(100.0 * path.lost_probes / path.measured_probes,
                100 - (100 - percent) * (100 - percent) / 100.0, 12);
    EXPECT_EQ(path.round_trip, 2 * latency);
    drops_ = nullptr;
    run(16s);
    EXPECT_EQ(seen(0, 1), kWorks);
    EXPECT_EQ(seen(1, 0), kWorks);
  }
}

TEST_F(PathCheckerTest, LossDoesNotHideAnotherFault) {
  resolution_ = 10ms;
  for (const PathState fault : kFaults) {
    hosts_.clear();
    plant(fault, false);
    drops_ = [this, planted = drops_](size_t from, size_t to, const ProbeFrame& frame) {
      return planted(from, to, frame) || rng_.below(100) < 20;
    };
    mesh(2);
    run(2min);
    EXPECT_EQ(check(0).first, fault);
    for (const auto& change : hosts_[0].changes) {
      const PathState state = change.status.state;
      EXPECT_TRUE(state == fault || state == PathState::kLossy || state == PathState::kUnknown);
    }
  }
}

TEST_F(PathCheckerTest, ARateLimitIsLoss) {
  resolution_ = 5ms;
  mesh(2);
  run(3s);
  for (const Duration spacing : {4ms, 10ms, 30ms}) {
    drops_ = [this, spacing, next = now_](size_t from, size_t, const ProbeFrame&) mutable {
      const bool early = now_ < next;
      if (from == 0 && !early) next = now_ + spacing;
      return from == 0 && early;
    };
    for (int checks = 0; checks < 10; ++checks) EXPECT_EQ(check(0).first, PathState::kLossy);
  }
}

TEST_F(PathCheckerTest, AShortOutageIsNoLoss) {
  mesh(2);
  for (Duration outage = 100ms; outage < 2s; outage += 100ms) {
    run(10s);
    plant(PathState::kBroken, true);
    run(outage);
    drops_ = nullptr;
  }
  EXPECT_GT(hosts_[0].core->totals().probes_lost, 0U);
  EXPECT_EQ(changes(), 0U);
}

TEST_F(PathCheckerTest, BothEndsKnowWhenShoalsOwnFilterDrops) {
  mesh(2);
  drops_ = [this](size_t from, size_t, const ProbeFrame&) {
    if (from == 0) ++hosts_[1].filtered;
    return from == 0;
  };
  run(30s);
  EXPECT_EQ(changes(), 2U);
  EXPECT_TRUE(hosts_[0].core->paths().at(0).dropped_by_peer);
  EXPECT_TRUE(hosts_[1].core->paths().at(0).dropped_here);
  plant(PathState::kBroken, false);
  run(30s);
  EXPECT_FALSE(hosts_[0].core->paths().at(0).dropped_by_peer) << "old drops explain nothing";
}

TEST_F(PathCheckerTest, WithoutKeysTheHandshakeShowsTheDirection) {
  plant(PathState::kBroken, true);
  mesh(2, PathTransport::kEsp);
  hosts_[0].handshake = {.has_keys = false, .heard = true};
  hosts_[1].handshake = {.has_keys = false, .heard = false};
  EXPECT_EQ(check(0), kNotKnown) << "the first handshake may still succeed";
  run(8s);
  EXPECT_EQ(seen(0, 1), Seen(PathState::kBroken, PathDirection::kOutbound));
  EXPECT_EQ(seen(1, 0), Seen(PathState::kBroken, PathDirection::kInbound));
  EXPECT_TRUE(hosts_[0].core->paths().at(0).port.ends_with("/udp"));
  hosts_[0].handshake = {.has_keys = true, .heard = false};
  EXPECT_EQ(check(0), Seen(PathState::kBroken, PathDirection::kUndetermined));
}

TEST_F(PathCheckerTest, ANodeWithManyPathsWaitsLongerForKeys) {
  resolution_ = 200ms;
  create(201);
  for (size_t peer = 1; peer < hosts_.size(); ++peer) link(0, peer, PathTransport::kTunnel);
  apply_links();
  run(120s);
  const auto remove_keys = [&](bool removed) {
    hosts_[0].handshake = hosts_[1].handshake = {.has_keys = !removed, .heard = true};
    drops_ = nullptr;
    if (removed) plant(PathState::kBroken, true);
    for (const uint64_t lost = hosts_[1].notes; removed && hosts_[1].notes == lost;) run(200ms);
  };
  remove_keys(true);
  run(7s);
  remove_keys(false);
  run(30s);
  EXPECT_EQ(changes(), 0U);
  remove_keys(true);
  run(15s);
  EXPECT_EQ(seen(0, 1).first, PathState::kBroken);
}

TEST_F(PathCheckerTest, TwoTransportsOnOneOverlayHaveTheirOwnVerdicts) {
  for (const PathTransport broken : {PathTransport::kVxlan, PathTransport::kTunnel}) {
    hosts_.clear();
    in_flight_.clear();
    mesh(2);
    link(0, 1, PathTransport::kTunnel);
    apply_links();
    drops_ = [broken](size_t, size_t, const ProbeFrame& frame) {
      return transport_of_probe(frame.number) == broken;
    };
    run(20s);
    ASSERT_EQ(hosts_[0].core->paths().size(), 2U);
    for (const PathStatus& path : hosts_[0].core->paths()) {
      EXPECT_EQ(path.state, path.transport == broken ? PathState::kBroken : PathState::kHealthy);
    }
    drops_ = nullptr;
    for (Host& host : hosts_) host.targets.pop_back();
    apply_links();
    run(20s);
    EXPECT_EQ(check(0), kWorks) << "the remaining path still gets its frames";
  }
}

TEST_F(PathCheckerTest, AFrameWithoutTheTokenIsIgnored) {
  mesh(2);
  run(3s);
  hosts_[0].core->receive_frame(kShared, {probe_mac(id_of(0)), probe_mac(id_of(1)), 2}, now_);
  EXPECT_TRUE(hosts_[0].core->take_effects().frames.empty());
}

TEST_F(PathCheckerTest, AHealthyIntroductionNeedsNoRelayOrConnection) {
  mesh(2);
  run(5s);
  EXPECT_EQ(seen(0, 1), kWorks);
  for (const Host& host : hosts_) EXPECT_EQ(host.notes_on_every_route, 0U);
}

TEST_F(PathCheckerTest, APeerThatIsNotReadyGetsFewQueriesAndIsCheckedWhenItIs) {
  mesh(2);
  hosts_[1].core->set_targets({}, now_);
  run(30s);
  EXPECT_LE(hosts_[0].notes, 7U);
  apply_links();
  run(2500ms);
  EXPECT_EQ(seen(0, 1), kWorks);
  EXPECT_EQ(seen(1, 0), kWorks);
}

TEST_F(PathCheckerTest, APeerThatBecomesReadyDuringAnIntroductionEndsTheWait) {
  for (Duration late = 0s; late < 30s; late += 250ms) {
    hosts_.clear();
    mesh(2);
    hosts_[1].core->set_targets({}, now_);
    run(late);
    apply_links();
    run(3s);
    ASSERT_EQ(seen(0, 1), kWorks) << late.count();
  }
}

TEST_F(PathCheckerTest, ManyNewPathsAreCheckedWithinOneInterval) {
  resolution_ = 200ms;
  plant(PathState::kBroken, true);
  mesh(61);  // The interval is 18 s.
  run(4s);
  for (const Host& host : hosts_) ASSERT_EQ(host.notes, 0U);
  run(26s);
  for (size_t peer = 2; peer < hosts_.size(); ++peer) ASSERT_EQ(seen(0, peer), kWorks) << peer;
  EXPECT_EQ(seen(0, 1), Seen(PathState::kBroken, PathDirection::kBoth));
  EXPECT_LE(hosts_[2].notes, 60U * 5 / 4) << "a healthy pair needs one query and one report";
}

// docs/reference/limits.md gives this bound.
TEST_F(PathCheckerTest, ANodeWith500NewPathsReportsABrokenOneWithinThreeMinutes) {
  resolution_ = 200ms;
  drops_ = [](size_t from, size_t to, const ProbeFrame&) { return (from + to) % 100 == 0; };
  create(501);
  for (size_t peer = 1; peer < hosts_.size(); ++peer) link(0, peer);
  apply_links();
  run(180s);
  for (size_t peer = 1; peer < hosts_.size(); ++peer) {
    const Seen broken(PathState::kBroken, PathDirection::kBoth);
    ASSERT_EQ(seen(0, peer), peer % 100 == 0 ? broken : kWorks) << peer;
  }
}

TEST_F(PathCheckerTest, SmallClustersStayWithinTheBudget) {
  resolution_ = 500ms;
  for (const size_t count : {2U, 4U, 11U, 25U}) {
    hosts_.clear();
    mesh(count);
    run(60s);
    const size_t notes = hosts_[0].notes;
    EXPECT_LE(bytes_per_second(0, 600s), PathChecker::kBytesPerSecond) << count;
    EXPECT_EQ(hosts_[0].notes, notes) << "healthy paths need no gossip";
  }
}

// Each peer has only one path, and would probe it often if it did not know the hub's load.
TEST_F(PathCheckerTest, ANodeWith500PeersStaysWithinTheBudget) {
  resolution_ = 1s;
  create(501);
  for (size_t peer = 1; peer < hosts_.size(); ++peer) link(0, peer);
  apply_links();
  run(200s);
  for (const PathStatus& path : hosts_[0].core->paths()) ASSERT_EQ(path.state, PathState::kHealthy);
  EXPECT_LT(bytes_per_second(0, 600s), 1000U);
  drops_ = [](size_t from, size_t, const ProbeFrame&) { return from == 0; };
  run(300s);
  EXPECT_EQ(hosts_[0].core->totals().breaks, 500U);
  EXPECT_LT(bytes_per_second(0, 300s), 5000U);
}

TEST_F(PathCheckerTest, StallsCauseAtMostTwiceTheProbes) {
  mesh(12);
  run(60s);
  const auto probes_with = [this](Duration stall) {
    const auto total = [this] {
      uint64_t sum = 0;
      for (const Host& host : hosts_) sum += host.core->totals().probes_sent;
      return sum;
    };
    const uint64_t before = total();
    for (size_t turn = 0; turn < 24; ++turn) {
      for (size_t i = turn % 3; i < hosts_.size(); i += 3) hosts_[i].paused = true;
      run(stall);
      for (Host& host : hosts_) host.paused = false;
      run(5s - stall);
    }
    return total() - before;
  };
  const uint64_t calm = probes_with(0s);
  for (const Duration stall : {2s, 4s}) EXPECT_LE(probes_with(stall), 2 * calm);
  EXPECT_EQ(changes(), 0U);
}

TEST_F(PathCheckerTest, APeerThatHasJustReturnedIsAskedAgainSoon) {
  mesh(2);
  plant(PathState::kBroken, true);
  hosts_[0].down = hosts_[1].down = true;
  run(10s);
  hosts_[1].down = false;
  hosts_[1].old = true;
  run(4s);
  hosts_[1].old = false;
  run(12s);
  EXPECT_EQ(seen(0, 1).first, PathState::kBroken);
}

}  // namespace
}  // namespace shoal::worker
