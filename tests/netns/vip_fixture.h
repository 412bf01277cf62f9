// The fixture of the VIP tests: a real balancer, and clients and tasks that use real sockets.
#pragma once

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <future>

#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "tests/netns/vip_sockets.h"
#include "worker/service/balance/balancer.h"

namespace shoal::testing::vip_sockets {

// Two hosts, an overlay with a client on host 1 and tasks on both.
class Vips : public ::testing::Test {
 protected:
  static constexpr int kTasks = 4;

  Vips() {
    network_ = topology_.add_network(1, {"10.0.1.0/24", "fd00:1::/64"});
    for (int i = 1; i <= kTasks + 1; ++i) {
      const std::string tail = std::to_string(i + 9);
      topology_.add_endpoint(i, 1 + i % 2, network_,
                             {"10.0.1." + tail + "/24", "fd00:1::" + tail + "/64"});
    }
    topology_.apply(2);
    start();
    lead(1);
  }

  void start() {
    auto started = worker::Balancer::start({});
    ASSERT_TRUE(started.ok()) << started.error().message;
    balancer_ = std::move(*started);
    slots_.clear();
  }
  static Ip address(int endpoint, Family family = Family::kV4) {
    const std::string tail = std::to_string(endpoint + 9);
    return ip(family == Family::kV4 ? "10.0.1." + tail : "fd00:1::" + tail);
  }
  const vxlan::NamespaceFd& space(int endpoint) const {
    return lab_.space(Topology::space_name(endpoint));
  }
  worker::NamespaceRef ref(int endpoint) const {
    const auto identity = space(endpoint).identity();
    return {lab_.path(Topology::space_name(endpoint)), 0, 0, identity.device, identity.inode};
  }
  void lead(int endpoint, bool on = true) {
    std::promise<Status> led;
    balancer_->lead(ref(endpoint), on ? std::vector{network_} : std::vector<NetworkId>(),
                    [&](Status status) { led.set_value(std::move(status)); });
    const Status status = led.get_future().get();
    EXPECT_TRUE(status.ok()) << status.error().message;
  }
  void change(std::vector<worker::VipChange> changes) {
    std::promise<void> done;
    balancer_->change(std::move(changes), [&] { done.set_value(); });
    done.get_future().get();
  }
  // The caller must pass the result on, because the next one builds on it.
  worker::VipChange change_to(const Ip& vip, std::vector<Ip> tasks, std::vector<Ip> missing = {},
                              bool affinity = false) {
    return {
        slots_[vip].assign(std::move(tasks)), network_, vip, false, std::move(missing), affinity};
  }
  void serve(const Ip& vip, std::vector<Ip> tasks, std::vector<Ip> missing = {}) {
    change({change_to(vip, std::move(tasks), std::move(missing))});
  }
  std::vector<Ip> run_tasks(Family family) {
    std::vector<Ip> out;
    for (int i = 2; i <= kTasks + 1; ++i) {
      tasks_.emplace_back(space(i), address(i, family));
      out.push_back(tasks_.back().ip);
    }
    return out;
  }

  std::optional<Reached> connect_tcp(int from, const Ip& vip, uint16_t source_port = 0) {
    Reached out;
    out.from = open_socket(space(from), vip, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (source_port != 0) {
      SocketAddress source = to_sockaddr(address(from, vip.family()), source_port);
      EXPECT_EQ(bind(out.from.get(), source.get(), source.size), 0) << strerror(errno);
    }
    SocketAddress to = to_sockaddr(vip, kPort);
    if (connect(out.from.get(), to.get(), to.size) != 0 && errno != EINPROGRESS) {
      return std::nullopt;
    }
    if (!ready(out.from, POLLOUT, kProbeTimeout)) return std::nullopt;
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(out.from.get(), SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) return std::nullopt;
    for (const auto end = std::chrono::steady_clock::now() + kProbeTimeout;
         std::chrono::steady_clock::now() < end;) {
      for (const Task& task : tasks_) {
        sockaddr_storage peer{};
        socklen_t peer_size = sizeof peer;
        out.at = vxlan::UniqueFd(accept4(task.tcp.get(), reinterpret_cast<sockaddr*>(&peer),
                                         &peer_size, SOCK_CLOEXEC | SOCK_NONBLOCK));
        if (!out.at.valid()) continue;
        out.task = task.ip;
        out.client = ip_of(peer);
        return out;
      }
    }
    return std::nullopt;
  }
  static bool carries(const Reached& flow) {
    char byte = 'x';
    return send(flow.from.get(), &byte, 1, MSG_NOSIGNAL) == 1 &&
           ready(flow.at, POLLIN, kProbeTimeout) && recv(flow.at.get(), &byte, 1, 0) == 1 &&
           send(flow.at.get(), "y", 1, MSG_NOSIGNAL) == 1 &&
           ready(flow.from, POLLIN, kProbeTimeout) && recv(flow.from.get(), &byte, 1, 0) == 1 &&
           byte == 'y';
  }
  // A datagram there and back over a socket that is connected to the VIP.
  std::optional<Reached> ask_udp(const vxlan::UniqueFd& client) {
    char byte = 'x';
    if (send(client.get(), &byte, 1, 0) != 1) return std::nullopt;
    for (const auto end = std::chrono::steady_clock::now() + kProbeTimeout;
         std::chrono::steady_clock::now() < end;) {
      for (const Task& task : tasks_) {
        sockaddr_storage peer{};
        socklen_t size = sizeof peer;
        auto* raw = reinterpret_cast<sockaddr*>(&peer);
        if (recvfrom(task.udp.get(), &byte, 1, 0, raw, &size) != 1) continue;
        EXPECT_EQ(sendto(task.udp.get(), "y", 1, 0, raw, size), 1);
        if (!ready(client, POLLIN, kProbeTimeout) || recv(client.get(), &byte, 1, 0) != 1) break;
        return Reached{task.ip, ip_of(peer), {}, {}};
      }
    }
    return std::nullopt;
  }
  vxlan::UniqueFd udp_client(int from, const Ip& vip) const {
    vxlan::UniqueFd client = open_socket(space(from), vip, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    SocketAddress to = to_sockaddr(vip, kPort);
    EXPECT_EQ(connect(client.get(), to.get(), to.size), 0);
    return client;
  }
  // The errno that a connection gets, and soon.
  int refusal(int from, const Ip& vip) const {
    const vxlan::UniqueFd client = open_socket(space(from), vip, SOCK_STREAM | SOCK_NONBLOCK, 0);
    SocketAddress to = to_sockaddr(vip, kPort);
    if (connect(client.get(), to.get(), to.size) != 0 && errno != EINPROGRESS) return errno;
    if (!ready(client, POLLOUT, kAtOnce)) return ETIMEDOUT;
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(client.get(), SOL_SOCKET, SO_ERROR, &error, &size);
    return error;
  }
  std::string table(int endpoint) const {
    return lab_.in(Topology::space_name(endpoint), "nft list tables");
  }

  Lab lab_{2};
  Topology topology_{lab_};
  NetworkId network_;
  std::vector<Task> tasks_;
  std::map<Ip, worker::SlotList> slots_;  // by VIP, as the balancer has them
  std::unique_ptr<worker::Balancer> balancer_;
  const Ip vip4_ = ip("10.0.1.2");
  const Ip vip6_ = ip("fd00:1::2");
};

}  // namespace shoal::testing::vip_sockets
