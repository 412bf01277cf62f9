#include "base/rpc/listener.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <condition_variable>
#include <fstream>
#include <mutex>
#include <optional>

namespace shoal {
namespace {

// All clients connect before the listener starts, so no result depends on the speed of a thread.
class ReconnectStormTest : public ::testing::Test {
 protected:
  static constexpr size_t kNodes = 1000;
  static constexpr char kTlsByte = 0x16;
  static constexpr char kRaftByte = 'R';

  struct CountingAcceptor final : Listener::Acceptor {
    explicit CountingAcceptor(ReconnectStormTest& owner) : test(owner) {}
    void HandleNewConnection(NewConnectionParameters* parameters) override {
      const std::lock_guard lock(test.mutex_);
      test.served_.emplace_back(parameters->fd);
      test.changed_.notify_all();
    }
    ReconnectStormTest& test;
  };

  void SetUp() override {
    size_t backlog = 0;
    std::ifstream("/proc/sys/net/core/somaxconn") >> backlog;
    ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &files_), 0);
    if (backlog <= kNodes || files_.rlim_max < 4 * kNodes) {
      GTEST_SKIP() << "net.core.somaxconn or the limit of open files is too low";
    }
    const rlimit raised{files_.rlim_max, files_.rlim_max};
    ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &raised), 0);
    auto opened = Listener::open({Ip::v4(INADDR_LOOPBACK), 0});
    ASSERT_TRUE(opened.ok());
    listener_ = std::move(*opened);
  }
  void TearDown() override {
    listener_.reset();
    setrlimit(RLIMIT_NOFILE, &files_);
  }

  void connect_and_send(char first_byte) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(listener_->address()->port);
    const int fd = clients_.emplace_back(socket(AF_INET, SOCK_STREAM, 0)).get();
    ASSERT_EQ(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    ASSERT_EQ(send(fd, &first_byte, 1, 0), 1);
  }
  void start() {
    listener_->start(std::make_unique<CountingAcceptor>(*this),
                     {.first_byte = kRaftByte, .per_second = 1, .take = [this](const UniqueFd&) {
                        const std::lock_guard lock(mutex_);
                        served_before_raft_ = served_.size();
                        changed_.notify_all();
                      }});
  }
  bool wait_until(const std::function<bool()>& condition) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, std::chrono::seconds(60), condition);
  }

  rlimit files_{};
  std::vector<UniqueFd> clients_;
  std::mutex mutex_;  // guards served_ and served_before_raft_ while the listener runs
  std::condition_variable changed_;
  std::vector<UniqueFd> served_;
  std::optional<size_t> served_before_raft_;
  std::unique_ptr<Listener> listener_;
};

TEST_F(ReconnectStormTest, RaftDoesNotWaitAndEveryWorkerIsServedAtTheLimitedRate) {
  for (size_t i = 0; i < kNodes; ++i) connect_and_send(kTlsByte);
  connect_and_send(kRaftByte);
  const auto begun = std::chrono::steady_clock::now();
  start();
  ASSERT_TRUE(wait_until([&] { return served_before_raft_ && served_.size() == kNodes; }));
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begun;
  listener_->stop();
  EXPECT_LE(served_before_raft_.value_or(kNodes), static_cast<size_t>(kAcceptBurst));
  EXPECT_LE(kNodes, kAcceptBurst + kAcceptsPerSecond * took.count() + 1);
  EXPECT_EQ(listener_->refused(), 0U);
}

TEST_F(ReconnectStormTest, AbandonedConnectionsDoNotDelayTheirRetries) {
  for (size_t i = 0; i < kNodes - 1; ++i) connect_and_send(kTlsByte);
  clients_.clear();
  connect_and_send(kTlsByte);
  start();
  ASSERT_TRUE(wait_until([&] { return !served_.empty(); }));
  listener_->stop();
  ASSERT_EQ(served_.size(), 1U);
  ASSERT_EQ(send(served_[0].get(), &kTlsByte, 1, MSG_NOSIGNAL), 1);
  pollfd reply{clients_[0].get(), POLLIN, 0};
  EXPECT_EQ(poll(&reply, 1, 60'000), 1) << "the served connection must be the open one";
}

TEST_F(ReconnectStormTest, ALocalFloodIsEvictedBeforeGrpcSetsItUp) {
  constexpr size_t kMaxConnections = 64;
  const std::string path = testing::TempDir() + "shoal-listener-" + std::to_string(getpid());
  auto opened = Listener::open_unix(path, kMaxConnections);
  ASSERT_TRUE(opened.ok());
  listener_ = std::move(*opened);
  sockaddr_un address{.sun_family = AF_UNIX};
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  for (size_t i = 0; i <= kNodes; ++i) {
    const int fd = clients_.emplace_back(socket(AF_UNIX, SOCK_STREAM, 0)).get();
    EXPECT_EQ(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    EXPECT_EQ(send(fd, i < kNodes ? &kTlsByte : &kRaftByte, 1, 0), 1);
  }
  unlink(path.c_str());
  start();
  ASSERT_TRUE(
      wait_until([&] { return served_before_raft_ && served_.size() >= kMaxConnections - 1; }));
  listener_->stop();
  EXPECT_EQ(served_before_raft_, 0U);
  EXPECT_LT(served_.size(), 2 * kMaxConnections);
}

}  // namespace
}  // namespace shoal
