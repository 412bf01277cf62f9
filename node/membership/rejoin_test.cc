#include "node/membership/rejoin.h"

#include <gtest/gtest.h>

#include "node/membership/recovery.h"
#include "tests/fakes/membership_steps.h"

namespace shoal::node::membership {
namespace {

// The host is a worker whose managers do not answer.
class RejoinTest : public testing::Test {
 protected:
  void SetUp() override {
    world_.step = [this](const char* name, bool /*may_fail*/) {
      tries_ += std::string_view(name) == "try_manager" ? 1 : 0;
      return false;
    };
    before_.certificate = "certificate";
    before_.advertise = before_.listen = world_.host_port();
    world_.identity = before_;
    ASSERT_TRUE(daemon_.member().start().ok());
    world_.tasks = true;
  }

  void join(const Result<HostPort>& manager = HostPort{Ip::v4(9), 4377}) {
    daemon_.member().rejoin().begin([&] { return manager; },
                                    [this](const Status& status) { answers_.push_back(status); });
  }
  void pass(Duration duration) {
    time_.run_until(time_.now() + duration);
    daemon_.member().tick();
  }
  void expect_refusal(ErrorClass code) {
    ASSERT_EQ(answers_.size(), 1U);
    ASSERT_FALSE(answers_[0].ok());
    EXPECT_EQ(answers_[0].error().code, code);
  }
  void expect_unchanged() {
    EXPECT_EQ(world_.identity, before_);
    EXPECT_TRUE(world_.tasks && daemon_.worker_runs);
  }

  World world_;
  fakes::VirtualTime time_;
  FakeDaemon daemon_{world_, time_};
  Identity before_;
  int tries_ = 0;
  std::vector<Status> answers_;
};

TEST_F(RejoinTest, SucceedsOnceThereIsASession) {
  join();
  pass(Rejoin::kTimeout / 2);
  join();
  EXPECT_EQ(tries_, 2);
  EXPECT_TRUE(answers_.empty());
  world_.others = true;
  pass(std::chrono::seconds(1));
  ASSERT_EQ(answers_.size(), 2U);
  EXPECT_TRUE(answers_[0].ok() && answers_[1].ok());
  expect_unchanged();
}

TEST_F(RejoinTest, AMemberWithASessionRefuses) {
  world_.others = true;
  join();
  expect_refusal(ErrorClass::kConflict);
  EXPECT_EQ(tries_, 0);
}

TEST_F(RejoinTest, AnotherClustersManagerIsNotTried) {
  join(unauthenticated("another cluster"));
  expect_refusal(ErrorClass::kUnauthenticated);
  EXPECT_EQ(tries_, 0);
  expect_unchanged();
}

TEST_F(RejoinTest, ATimeoutLosesNothing) {
  join();
  pass(Rejoin::kTimeout);
  expect_refusal(ErrorClass::kDeadlineExceeded);
  expect_unchanged();
}

TEST_F(RejoinTest, ALeaveEndsTheWait) {
  join();
  ASSERT_TRUE(daemon_.member().leave(true).ok());
  expect_refusal(ErrorClass::kConflict);
}

TEST_F(RejoinTest, AStopOfTheDaemonEndsTheWait) {
  join();
  daemon_.stopping = true;
  daemon_.member().rejoin().review();
  expect_refusal(ErrorClass::kUnavailable);
}

TEST(FormerManager, IsTheOneWithThisHostsAddressOrElseTheFirst) {
  std::vector<manager::Object> objects{manager::Cluster()};
  EXPECT_FALSE(former_manager(objects, {}));
  for (uint16_t i = 0; i < 3; ++i) {
    manager::Node node;
    node.raft_id = i;  // The first one is no manager any more.
    node.addresses.control = HostPort{Ip::v4(i + 1U), i};
    objects.emplace_back(node);
  }
  const auto port_for = [&objects](const std::vector<Ip>& own) {
    return former_manager(objects, own)
        .value_or(manager::NodeAddresses())
        .control.value_or(HostPort())
        .port;
  };
  EXPECT_EQ(port_for({Ip::v4(1)}), 1);
  EXPECT_EQ(port_for({Ip::v4(9), Ip::v4(3)}), 2);
}

}  // namespace
}  // namespace shoal::node::membership
