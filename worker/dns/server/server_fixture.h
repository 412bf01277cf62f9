// A server on a strand of its own, two namespaces, and names in networks "a" and "b".
#pragma once

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <atomic>
#include <map>
#include <memory>
#include <optional>

#include "base/runtime/system_ports.h"
#include "worker/dns/server/dns_server.h"
#include "worker/dns/server/socket_stock.h"
#include "worker/dns/server/test_net.h"

namespace shoal::worker::dns {

inline bool in_namespaces() {
  static const bool entered = enter_fresh_host_namespace();
  return entered;
}

// The system's clock, unless a test holds it at an instant.
struct HeldClock final : Clock {
  Instant now() const override { return held.value_or(SystemClock().now()); }
  WallTime wall() const override { return SystemClock().wall(); }

  std::optional<Instant> held;  // It belongs to the strand.
};

class DnsServerTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (!in_namespaces()) {
      GTEST_SKIP() << "SKIPPED: network namespaces need root (CAP_SYS_ADMIN, CAP_NET_ADMIN)";
    }
    strand_.start("dns-test");
    strand_.call([&] {
      server_.emplace(strand_, clock_, rng_, [this](const SandboxKey& key, int family, int type) {
        if (!supplies_sockets_) return;
        strand_.post([this, key, family, type] {
          if (!server_) return;
          const size_t count = SocketStock::batch_size(type);
          server_->add_sockets(key, family, type,
                               open_plain_sockets(namespaces_.at(key), family, type, count));
        });
      });
    });
    upsert("a", "web", {"10.0.0.2", "fd00::2"});
    upsert("b", "web", {"10.0.1.2"});
    one_ = std::make_unique<TestNetns>();
    two_ = std::make_unique<TestNetns>();
  }
  void TearDown() override {
    if (!server_) return;
    strand_.call([&] { server_.reset(); });
    strand_.stop();
  }

  void upsert(const std::string& network, const std::string& name, std::vector<std::string> ips,
              std::vector<std::string> aliases = {}) {
    NameEntry entry{.network = NetworkId(network),
                    .network_name = network + "net",
                    .key = name,
                    .name = name,
                    .aliases = std::move(aliases)};
    for (const std::string& ip : ips) entry.ips.push_back(*Ip::parse(ip));
    strand_.call([&] { server_->names().upsert(entry); });
  }
  uint16_t serve(const SandboxKey& key, const TestNetns& netns, const std::string& network,
                 bool may_forward = true) {
    const Result<uint16_t> port = strand_.call([&]() -> Result<uint16_t> {
      ResolverSockets sockets = SHOAL_TRY(open_resolver_sockets(netns.fd()));
      const uint16_t opened = sockets.port;
      namespaces_[key] = netns.fd();
      SHOAL_TRY(server_->serve(key, std::move(sockets), {NetworkId(network)}, may_forward));
      return opened;
    });
    EXPECT_TRUE(port.ok()) << port.error().message;
    return port.ok() ? *port : 0;
  }
  void set_upstreams(std::vector<UpstreamAddress> upstreams) {
    strand_.call([&] { server_->set_upstreams(upstreams); });
  }
  DnsCounters counters() {
    return strand_.call([&] { return server_->counters(); });
  }
  std::string dig(const TestNetns& netns, uint16_t port, const std::string& arguments) {
    return shell("nsenter --net=" + netns.path() + " dig @127.0.0.11 -p " + std::to_string(port) +
                 " +tries=3 +time=5 " + arguments);
  }
  // Code and number of answers of a UDP question.
  std::pair<Rcode, size_t> ask(const TestNetns& netns, uint16_t port, const std::string& name,
                               uint16_t type = rr::kA) {
    const Fd fd = netns.connect(SOCK_DGRAM, port);
    const auto reply = ask_udp(fd.get(), query_packet(name, type));
    Response response;
    if (!reply || !parse_response(*reply, response)) return {Rcode::kBadVers, 0};
    return {static_cast<Rcode>(response.rcode), response.records.size()};
  }

  static inline const std::pair<Rcode, size_t> kServFail{Rcode::kServFail, 0};
  static inline const std::pair<Rcode, size_t> kOneAnswer{Rcode::kNoError, 1};

  Strand strand_;
  HeldClock clock_;
  SystemRng rng_;
  std::optional<DnsServer> server_;
  std::map<SandboxKey, int> namespaces_;       // It belongs to the strand.
  std::atomic<bool> supplies_sockets_ = true;  // False imitates a daemon that is down.
  std::unique_ptr<TestNetns> one_;
  std::unique_ptr<TestNetns> two_;
};

inline std::optional<Bytes> address_answer(const Query& query) {
  return upstream_answer(query, Rcode::kNoError, {"198.51.100.7"});
}

}  // namespace shoal::worker::dns
