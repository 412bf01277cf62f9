#include "worker/overlay/reconcile/update_reporter.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "worker/types/fake_loop.h"

namespace shoal::worker::reporter_test {

using Nodes = UpdateReporter::Nodes;
using UpdateStage = manager::NetworkUpdate::Stage;

class UpdateReports : public testing::Test {
 protected:
  UpdateReporter::Ports make_ports() {
    UpdateReporter::Ports out;
    out.can_apply = [this](const NetworkId&) { return can_apply_; };
    out.persist = [this](std::function<void(Status)> done) { writes_.push_back(std::move(done)); };
    out.apply = [this](const NetworkId&, const std::function<void(Status)>& done) {
      done(applied_);
    };
    out.peers = [this](const NetworkId&) { return peers_; };
    out.probe = [this](PathTransport, const Nodes& nodes, const std::function<void(Nodes)>& done) {
      probed_ = nodes;
      Nodes answered;
      std::ranges::set_difference(nodes, silent_, std::inserter(answered, answered.end()));
      done(answered);
    };
    out.send = [this](const manager::NetworkProgress& progress) { sent_.push_back(progress); };
    out.make_timer = [this]() -> std::unique_ptr<Timer> {
      return std::make_unique<fakes::FakeLoop::LoopTimer>(loop_);
    };
    return out;
  }

  void publish(UpdateStage stage, uint64_t version, bool complete = false) {
    manager::Network network;
    network.id = NetworkId("red");
    network.version = version;
    network.update.stage = stage;
    network.update.to = manager::OverlayTransport::kTunnel;
    Assignments update;
    update.complete = complete;
    update.networks.push_back(network);
    catalogue_.apply(update);
    reporter_.follow(catalogue_, update);
  }

  void finish_writes(const Status& outcome = ok_status()) {
    for (const auto& done : std::exchange(writes_, {})) done(outcome);
  }

  void retry() {
    loop_.advance(UpdateReporter::kRetryDelay);
    finish_writes();
  }

  fakes::FakeLoop loop_;
  Catalogue catalogue_;
  std::vector<std::function<void(Status)>> writes_;
  bool can_apply_ = true;
  Status applied_ = ok_status();
  std::optional<Nodes> peers_ = Nodes();
  Nodes silent_;
  Nodes probed_;
  std::vector<manager::NetworkProgress> sent_;
  UpdateReporter reporter_{NodeId("m"), make_ports(), loop_};
};

TEST_F(UpdateReports, AVersionIsConfirmedOnlyOnceItIsOnDiskAndInTheKernel) {
  publish(UpdateStage::kFinish, 5);
  EXPECT_TRUE(sent_.empty());
  finish_writes(unavailable("disk full"));
  applied_ = unavailable("no device");
  retry();
  retry();
  applied_ = ok_status();
  retry();
  ASSERT_EQ(sent_.size(), 3U);
  EXPECT_EQ(sent_[0].problem, "disk full");
  EXPECT_EQ(sent_[1].problem, "no device");
  EXPECT_EQ(sent_[2].problem, "");
  EXPECT_EQ(sent_[2].version, 5U);
}

TEST_F(UpdateReports, ARestartedNodeConfirmsOnlyOnceItsLeftoversCanGo) {
  can_apply_ = false;
  publish(UpdateStage::kFinish, 5);
  retry();
  EXPECT_TRUE(sent_.empty());
  can_apply_ = true;
  retry();
  ASSERT_EQ(sent_.size(), 1U);
  EXPECT_EQ(sent_[0].problem, "");
}

TEST_F(UpdateReports, AnEarlierWriteDoesNotConfirmALaterVersion) {
  publish(UpdateStage::kSwitch, 5);
  const auto earlier = std::exchange(writes_, {});
  publish(UpdateStage::kFinish, 6);
  earlier.at(0)(ok_status());
  EXPECT_TRUE(sent_.empty());
  finish_writes();
  ASSERT_EQ(sent_.size(), 1U);
  EXPECT_EQ(sent_[0].version, 6U);
}

TEST_F(UpdateReports, EachSessionGetsTheReportUntilTheUpdateEnds) {
  for (int session = 0; session < 2; ++session) {
    publish(UpdateStage::kFinish, 5, true);
    finish_writes();
  }
  publish(UpdateStage::kNone, 6, true);
  retry();
  EXPECT_EQ(sent_.size(), 2U);
}

TEST_F(UpdateReports, OnlyANewSessionCanBringAnOlderVersion) {
  publish(UpdateStage::kFinish, 6);
  publish(UpdateStage::kCheck, 4);
  EXPECT_EQ(catalogue_.networks().begin()->second->version, 6U);
  publish(UpdateStage::kNone, 3, true);
  EXPECT_EQ(catalogue_.networks().begin()->second->version, 3U);
}

TEST_F(UpdateReports, TheCheckWaitsForThePeersAndRepeatsUntilAllHaveAnswered) {
  peers_.reset();
  publish(UpdateStage::kCheck, 4);
  finish_writes();
  EXPECT_TRUE(sent_.empty());
  peers_ = Nodes{NodeId("a"), NodeId("z")};
  silent_ = {NodeId("z")};
  retry();
  ASSERT_EQ(sent_.size(), 1U);
  EXPECT_TRUE(sent_[0].unreachable == std::vector{NodeId("z")});
  silent_.clear();
  retry();
  EXPECT_TRUE(probed_ == Nodes{NodeId("z")});
  ASSERT_EQ(sent_.size(), 2U);
  EXPECT_TRUE(sent_[1].unreachable.empty());
}

TEST_F(UpdateReports, ANodeChecksOnlyTheNextFewPeers) {
  const auto nodes = [](const std::string& letters) {
    Nodes out;
    for (const char letter : letters) out.insert(NodeId(std::string(1, letter)));
    return out;
  };
  peers_ = nodes("abcdefghijnop");
  publish(UpdateStage::kCheck, 4);
  finish_writes();
  EXPECT_TRUE(probed_ == nodes("nopabcde"));
}

}  // namespace shoal::worker::reporter_test
