#include "worker/overlay/paths/outlier_detector.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using namespace std::chrono_literals;

class OutlierDetectorTest : public testing::Test {
 protected:
  void report(PathEvidence evidence) { detector_.on_evidence(path_, evidence, now_); }
  void wait(Duration time) {
    now_ = now_ + time;
    if (detector_.next_deadline() <= now_) detector_.tick(now_);
  }
  // It follows only the reported changes, as the ReachTracker does.
  Reachability state() {
    if (detector_.take_changes().contains(path_)) reported_ = detector_.state(path_);
    EXPECT_EQ(reported_, detector_.state(path_));
    return reported_;
  }
  Duration break_and_time_recovery() {
    report(PathEvidence::kFails);
    report(PathEvidence::kPasses);
    const Instant repaired = now_;
    while (state() == Reachability::kRecovering) wait(1s);
    EXPECT_EQ(state(), Reachability::kReachable);
    return now_ - repaired;
  }

  const PathKey path_{NodeId("peer"), PathTransport::kVxlan};
  Instant now_{1'000'000'000};
  OutlierDetector detector_;
  Reachability reported_ = Reachability::kUnproven;
};

TEST_F(OutlierDetectorTest, ANewPathWaitsForProofButNotForever) {
  detector_.set_needed({path_}, now_);
  wait(OutlierDetector::kProbation - 1s);
  detector_.set_needed({path_}, now_);
  EXPECT_EQ(state(), Reachability::kUnproven);
  wait(1s);
  EXPECT_EQ(state(), Reachability::kReachable);
}

TEST_F(OutlierDetectorTest, ProofSilenceAndAdoptionEndTheProbation) {
  for (const PathEvidence evidence : {PathEvidence::kPasses, PathEvidence::kSilent}) {
    detector_ = {};
    detector_.set_needed({path_}, now_);
    report(evidence);
    EXPECT_EQ(state(), Reachability::kReachable);
  }
  detector_ = {};
  detector_.adopt({path_}, now_);
  EXPECT_EQ(state(), Reachability::kReachable);
}

TEST_F(OutlierDetectorTest, APathThatNeverWorkedStaysOutUntilItsFirstProof) {
  detector_.set_needed({path_}, now_);
  report(PathEvidence::kFails);
  wait(1h);
  report(PathEvidence::kSilent);
  EXPECT_EQ(state(), Reachability::kUnreachable);
  report(PathEvidence::kPasses);
  EXPECT_EQ(state(), Reachability::kReachable);
}

TEST_F(OutlierDetectorTest, EachEjectionDoublesTheRecoveryUntilThePathHasLasted) {
  detector_.adopt({path_}, now_);
  for (const Duration expected : {5s, 10s, 20s, 40s, 80s, 160s}) {
    EXPECT_EQ(break_and_time_recovery(), expected);
  }
  for (int more = 0; more < 40; ++more) EXPECT_EQ(break_and_time_recovery(), 5min);
  wait(OutlierDetector::kMemory);
  EXPECT_EQ(break_and_time_recovery(), 5s);
}

TEST_F(OutlierDetectorTest, AFlappingPathStaysOut) {
  detector_.adopt({path_}, now_);
  for (int flaps = 0; flaps < 20; ++flaps) {
    report(PathEvidence::kFails);
    wait(2s);
    report(PathEvidence::kPasses);
    wait(4s);
    ASSERT_EQ(state(), Reachability::kRecovering);
  }
}

TEST_F(OutlierDetectorTest, AnEjectionOutlastsTheCheckOfAnotherTransport) {
  for (const bool paused_first : {true, false}) {
    detector_ = {};
    detector_.adopt({path_}, now_);
    report(PathEvidence::kFails);
    if (paused_first) detector_.set_paused({PathTransport::kVxlan}, now_);
    report(PathEvidence::kNone);
    detector_.set_paused({PathTransport::kVxlan}, now_);
    wait(1min);
    detector_.set_paused({}, now_);
    wait(OutlierDetector::kProbation - 1s);
    EXPECT_EQ(state(), Reachability::kUnreachable);
    wait(1s);
    EXPECT_EQ(state(), Reachability::kReachable);
  }
}

TEST_F(OutlierDetectorTest, AnEjectionEndsWhenThePathCannotBeCheckedAnyMore) {
  detector_.adopt({path_}, now_);
  report(PathEvidence::kFails);
  report(PathEvidence::kNone);
  EXPECT_EQ(state(), Reachability::kUnreachable);
  wait(OutlierDetector::kProbation);
  EXPECT_EQ(state(), Reachability::kReachable);
  detector_.set_needed({}, now_);
  EXPECT_EQ(state(), Reachability::kUnproven);
}

}  // namespace
}  // namespace shoal::worker
