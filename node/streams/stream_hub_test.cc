#include "node/streams/stream_hub.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <thread>

#include "base/rpc/listener.h"
#include "base/runtime/files.h"
#include "base/runtime/socket_address.h"
#include "base/runtime/system_ports.h"
#include "model/security/x509.h"

namespace shoal::node {
namespace {

// Each node is a hub with a port on loopback.
class StreamHubTest : public ::testing::Test {
 protected:
  static constexpr Duration kLong = std::chrono::seconds(30);
  static constexpr Duration kShort = std::chrono::milliseconds(300);

  struct Host {
    NodeId id;
    bool is_manager = false;
    bool is_reachable = true;
    HostPort address;
    std::atomic<int> connections = 0;
    std::mutex mutex;  // guards tls
    std::optional<manager::TlsContexts> tls;
    std::stop_source stopping;
    std::unique_ptr<StreamHub> hub;
    std::unique_ptr<Listener> listener;
  };
  struct Ends {
    Result<NodeStreamPtr> dialed;
    Result<NodeStreamPtr> accepted;
  };

  void SetUp() override {
    (void)std::signal(SIGPIPE, SIG_IGN);
    directory_ = (std::filesystem::temp_directory_path() / "shoal-streams-XXXXXX").string();
    ASSERT_NE(mkdtemp(directory_.data()), nullptr);
  }
  void TearDown() override {
    for (const auto& host : hosts_) {
      host->listener->stop();
      host->stopping.request_stop();
      host->hub->join();
    }
    std::filesystem::remove_all(directory_);
  }

  Host& add(char letter, manager::Role role = manager::Role::kWorker,
            const manager::KeyPair* other_root = nullptr) {
    Host& host = *hosts_.emplace_back(std::make_unique<Host>());
    host.id = NodeId(std::string(kIdLength, letter));
    host.is_manager = role == manager::Role::kManager;
    const std::string path = directory_ + "/" + letter;
    const manager::IdentityFiles files{path + ".crt", path + ".key", path + ".root"};
    const manager::SigningRequest request = manager::make_signing_request().value();
    const std::string certificate =
        manager::sign_node_certificate(other_root != nullptr ? *other_root : root_, request.csr,
                                       {host.id, ClusterId(std::string(kIdLength, 'z')), role},
                                       std::chrono::hours(1), clock_.wall())
            .value();
    EXPECT_TRUE(write_file_atomic(files.certificate, certificate).ok());
    EXPECT_TRUE(write_file_atomic(files.private_key, request.private_key).ok());
    EXPECT_TRUE(write_file_atomic(files.root_certificate, root_.certificate).ok());
    host.tls.emplace(files, clock_);
    StreamHub::Ports ports;
    ports.routes = [this, &host](const NodeId& peer) { return routes_of(host, peer); };
    ports.make_tls = [&host](bool is_client) {
      const std::lock_guard lock(host.mutex);
      return host.tls->between_nodes(is_client);
    };
    host.hub = std::make_unique<StreamHub>(std::move(ports), host.stopping.get_token());
    host.listener = Listener::open({Ip::v4(0x7f000001), 0}).value();
    host.address = host.listener->address().value();
    host.listener->start([&host](UniqueFd socket) {
      ++host.connections;
      host.hub->take(std::move(socket));
    });
    return host;
  }

  StreamRoutes routes_of(const Host& self, const NodeId& peer) const {
    StreamRoutes routes;
    routes.self = self.id;
    routes.is_manager = self.is_manager;
    for (const auto& host : hosts_) {
      if (host->id == peer) routes.peer_name = peer.str().substr(0, 1);
      if (host->id == peer && host->is_reachable) routes.direct = host->address;
      if (!host->is_manager) continue;
      routes.manager_ids.insert(host->id);
      if (host->id != self.id) routes.managers.push_back(host->address);
    }
    return routes;
  }

  static Ends open(Host& from, Host& to, Duration timeout = kLong) {
    auto accepted = std::async(std::launch::async,
                               [&] { return to.hub->accept(from.id, "name", timeout, {}); });
    Result<NodeStreamPtr> dialed = from.hub->connect(to.id, "name", timeout, {});
    return {std::move(dialed), accepted.get()};
  }

  // Both directions carry more than the kernel's buffers hold, at the same time.
  static void expect_echo(const Ends& ends) {
    ASSERT_TRUE(ends.dialed.ok()) << ends.dialed.error().message;
    ASSERT_TRUE(ends.accepted.ok()) << ends.accepted.error().message;
    constexpr size_t kMessages = 32;
    const auto message = [](size_t number) {
      return std::string(number * (NodeStream::kMaxMessage / kMessages), static_cast<char>(number));
    };
    const auto sender = std::async(std::launch::async, [&] {
      for (size_t i = 0; i <= kMessages; ++i) (void)(*ends.dialed)->send(message(i), kLong);
    });
    const auto echo = std::async(std::launch::async, [&] {
      for (size_t i = 0; i <= kMessages; ++i) {
        const Result<std::string> got = (*ends.accepted)->receive(kLong);
        if (got) (void)(*ends.accepted)->send(*got, kLong);
      }
      (*ends.accepted)->close();
    });
    for (size_t i = 0; i <= kMessages; ++i) {
      const Result<std::string> got = (*ends.dialed)->receive(kLong);
      EXPECT_TRUE(got.ok() && *got == message(i)) << i;
    }
    sender.wait();
    echo.wait();
    const Result<std::string> end = (*ends.dialed)->receive(kLong);
    ASSERT_FALSE(end.ok());
    EXPECT_EQ(end.error().code, ErrorClass::kUnavailable);
  }

  std::string directory_;
  SystemClock clock_;
  const manager::KeyPair root_ = manager::make_root_ca(clock_.wall()).value();
  std::vector<std::unique_ptr<Host>> hosts_;
};

TEST_F(StreamHubTest, TwoWorkersNeedNoManager) {
  Host& a = add('a');
  Host& b = add('b');
  expect_echo(open(a, b));
  EXPECT_EQ(a.connections.load(), 0);
}

TEST_F(StreamHubTest, ANodeReachesItselfWithoutItsPort) {
  Host& a = add('a', manager::Role::kManager);
  expect_echo(open(a, a));
  EXPECT_EQ(a.connections.load(), 0);
}

TEST_F(StreamHubTest, AManagerRelaysBetweenNodesThatDoNotReachEachOther) {
  add('m', manager::Role::kManager);
  Host& a = add('a');
  Host& b = add('b');
  a.is_reachable = b.is_reachable = false;
  expect_echo(open(a, b));
  EXPECT_EQ(a.connections + b.connections, 0);
}

TEST_F(StreamHubTest, AManagerConnectsToANodeThatOnlyDials) {
  Host& m = add('m', manager::Role::kManager);
  Host& b = add('b');
  b.is_reachable = false;
  expect_echo(open(m, b));
}

// A socket whose accept queue is full drops SYNs, as a firewall does.
TEST_F(StreamHubTest, AddressesThatDropPacketsDelayNoOtherRoute) {
  const UniqueFd full(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const UniqueFd filler(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  SocketAddress dropping = SocketAddress::of({Ip::v4(0x7f000001), 0});
  ASSERT_EQ(bind(full.get(), dropping.get(), dropping.size), 0);
  ASSERT_EQ(listen(full.get(), 0), 0);
  ASSERT_EQ(getsockname(full.get(), dropping.get(), &dropping.size), 0);
  ASSERT_EQ(connect(filler.get(), dropping.get(), dropping.size), 0);
  add('l', manager::Role::kManager).address = dropping.host_port();
  add('m', manager::Role::kManager);
  Host& a = add('a');
  Host& b = add('b');
  b.address = dropping.host_port();
  // One dial waits for two seconds.
  expect_echo(open(a, b, std::chrono::milliseconds(1950)));
}

TEST_F(StreamHubTest, OneNodeCannotTakeAllPlacesForParkedConnections) {
  Host& a = add('a');
  Host& b = add('b');
  Host& greedy = add('g');
  std::deque<TlsStream> parked;
  while (parked.size() <= StreamHub::kMaxParkedPerNode) {
    TlsStream& stream = parked.emplace_back(
        UniqueFd(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)), std::stop_token());
    ASSERT_TRUE(stream.connect(b.address, kLong).ok());
    ASSERT_TRUE(stream.handshake(greedy.tls->between_nodes(true).value(), kLong).ok());
    ASSERT_TRUE(stream.send(b.id.str() + std::to_string(parked.size()), kLong).ok());
  }
  // The others stay parked for seconds.
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(3);
  while (std::ranges::none_of(parked, &TlsStream::is_readable)) {
    ASSERT_TRUE(std::chrono::steady_clock::now() < deadline);
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  EXPECT_TRUE(open(a, b).accepted.ok());
}

TEST_F(StreamHubTest, AReaderThatPausesBlocksTheSender) {
  Host& a = add('a');
  Host& b = add('b');
  const Ends ends = open(a, b);
  ASSERT_TRUE(ends.dialed.ok());
  const std::string mebibyte(1U << 20, 'x');
  Status sent;
  for (int i = 0; i < 256 && sent; ++i) sent = (*ends.dialed)->send(mebibyte, kShort);
  ASSERT_FALSE(sent.ok());
  EXPECT_EQ(sent.error().code, ErrorClass::kDeadlineExceeded);
}

TEST_F(StreamHubTest, OnlyTheNamedPeerIsAccepted) {
  Host& a = add('a');
  Host& b = add('b');
  Host& c = add('c');
  std::stop_source give_up;
  auto other = std::async(std::launch::async,
                          [&] { return c.hub->connect(b.id, "name", kLong, give_up.get_token()); });
  const Result<NodeStreamPtr> accepted = b.hub->accept(a.id, "name", kShort, {});
  give_up.request_stop();
  EXPECT_FALSE(other.get().ok());
  ASSERT_FALSE(accepted.ok());
  EXPECT_TRUE(accepted.error().message.starts_with("node a did not open its stream"));
}

TEST_F(StreamHubTest, ACertificateOfAnotherRootIsRefusedAtBothEnds) {
  const manager::KeyPair other_root = manager::make_root_ca(clock_.wall()).value();
  Host& a = add('a');
  Host& b = add('b', manager::Role::kWorker, &other_root);
  for (const Ends& ends : {open(a, b, kShort), open(b, a, kShort)}) {
    EXPECT_FALSE(ends.dialed.ok());
    EXPECT_FALSE(ends.accepted.ok());
  }
}

TEST_F(StreamHubTest, AManagersIdNeedsAManagersCertificate) {
  Host& a = add('a');
  Host& locked = add('m');
  locked.is_manager = true;
  const Result<NodeStreamPtr> dialed = a.hub->connect(locked.id, "name", Duration::zero(), {});
  ASSERT_FALSE(dialed.ok());
  EXPECT_TRUE(dialed.error().message.ends_with("another node answers at this address"));
}

TEST_F(StreamHubTest, AStoppingDaemonEndsTheWaitsOfBothEnds) {
  Host& a = add('a');
  Host& b = add('b');
  const Ends ends = open(a, b);
  ASSERT_TRUE(ends.dialed.ok() && ends.accepted.ok());
  auto here = std::async(std::launch::async, [&] { return (*ends.dialed)->receive({}); });
  auto there = std::async(std::launch::async, [&] { return (*ends.accepted)->receive({}); });
  a.stopping.request_stop();
  EXPECT_FALSE(here.get().ok());
  EXPECT_FALSE(there.get().ok());
}

}  // namespace
}  // namespace shoal::node
