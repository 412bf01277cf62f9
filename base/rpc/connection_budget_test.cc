#include "base/rpc/connection_budget.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <array>
#include <deque>

namespace shoal {
namespace {

class ConnectionBudgetTest : public ::testing::Test {
 protected:
  static constexpr size_t kLimit = 512;

  void SetUp() override {
    ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before_), 0);
    const rlimit low{kLimit, before_.rlim_max};
    ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &low), 0);
  }
  void TearDown() override { setrlimit(RLIMIT_NOFILE, &before_); }

  Instant later() { return now_ = now_ + std::chrono::seconds(1); }
  void exhaust_descriptors() {
    while (hogs_.emplace_back(dup(tcp_.get())).valid()) {
    }
    hogs_.pop_back();
  }
  // Returns the client's end of a new connection.
  UniqueFd connect_to(ConnectionBudget& budget) {
    std::array<int, 2> ends{-1, -1};
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
    EXPECT_TRUE(budget.admit(accepted_.emplace_back(ends[0]).get(), later()));
    return UniqueFd(ends[1]);
  }
  static bool is_shut_down(const UniqueFd& client) {
    char byte = 0;
    return recv(client.get(), &byte, 1, MSG_DONTWAIT) == 0;
  }

  rlimit before_{};
  Instant now_{};
  const UniqueFd tcp_{socket(AF_INET, SOCK_STREAM, 0)};
  const UniqueFd unix_{socket(AF_UNIX, SOCK_STREAM, 0)};
  std::deque<UniqueFd> accepted_;
  std::deque<UniqueFd> hogs_;
};

TEST_F(ConnectionBudgetTest, TheNumberOfADescriptorDoesNotMatter) {
  ConnectionBudget budget(tcp_.get());
  const UniqueFd highest(fcntl(tcp_.get(), F_DUPFD, kLimit - 1));
  ASSERT_TRUE(highest.valid());
  EXPECT_TRUE(budget.admit(highest.get(), later()));
}

TEST_F(ConnectionBudgetTest, APortRefusesBeyondItsShareUntilAConnectionCloses) {
  ConnectionBudget budget(tcp_.get());
  for (size_t i = 0; i < kLimit / 2; ++i) connect_to(budget);
  const UniqueFd next(socket(AF_INET, SOCK_STREAM, 0));
  EXPECT_FALSE(budget.admit(next.get(), later()));
  accepted_.pop_front();
  EXPECT_TRUE(budget.admit(next.get(), later()));
}

TEST_F(ConnectionBudgetTest, APortLeavesTheLastDescriptorsAlone) {
  ConnectionBudget budget(tcp_.get());
  const UniqueFd next(socket(AF_INET, SOCK_STREAM, 0));
  exhaust_descriptors();
  EXPECT_FALSE(budget.release_spares(later()));
  EXPECT_FALSE(budget.admit(next.get(), later()));
  hogs_.resize(hogs_.size() - ConnectionBudget::kHeadroom);
  EXPECT_TRUE(budget.admit(next.get(), later()));
}

TEST_F(ConnectionBudgetTest, TheLocalSocketShutsDownTheOldestConnectionForANewOne) {
  ConnectionBudget budget(unix_.get());
  std::deque<UniqueFd> clients;
  for (size_t i = 0; i < kLimit / 4; ++i) clients.push_back(connect_to(budget));
  EXPECT_FALSE(is_shut_down(clients[0]));
  const UniqueFd newest = connect_to(budget);
  EXPECT_TRUE(is_shut_down(clients[0]));
  EXPECT_FALSE(is_shut_down(clients[1]));
  EXPECT_FALSE(is_shut_down(newest));
  budget.disconnect_all();
  EXPECT_TRUE(is_shut_down(newest));
}

TEST_F(ConnectionBudgetTest, TheLocalSocketHasSpareDescriptors) {
  ConnectionBudget budget(unix_.get());
  exhaust_descriptors();
  ASSERT_TRUE(budget.release_spares(later()));
  EXPECT_FALSE(budget.refill_spares(now_)) << "the call needs them for a moment";
  EXPECT_FALSE(is_shut_down(connect_to(budget)));
  accepted_.clear();
  EXPECT_TRUE(budget.refill_spares(later()));
}

}  // namespace
}  // namespace shoal
