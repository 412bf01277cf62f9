// What tests of published ports share, in a real kernel: three hosts, tasks on two of them, an
// overlay between, and a client outside that asks each host. Tasks answer with whom they see.
#pragma once

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <set>
#include <thread>

#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "worker/service/ingress/ingress_plane.h"

namespace shoal::testing {

using worker::IngressPass;
using worker::IngressPlane;
using worker::IngressState;
using worker::PublishedService;

inline constexpr uint16_t kPublished = 8080;
inline constexpr uint16_t kTarget = 80;
inline const char* const kClient4 = "192.168.90.99";
inline const char* const kClient6 = "fd90::99";

inline std::string text_of(const sockaddr_storage& address) {
  if (address.ss_family == AF_INET) {
    return Ip::v4(ntohl(reinterpret_cast<const sockaddr_in&>(address).sin_addr.s_addr)).str();
  }
  const auto& bytes = reinterpret_cast<const sockaddr_in6&>(address).sin6_addr.s6_addr;
  std::array<uint8_t, 16> copy{};
  std::copy(std::begin(bytes), std::end(bytes), copy.begin());
  return Ip::v6(copy).str();
}

// As far as this kernel has them.
inline const std::vector<std::pair<int, int>>& kinds() {
  static const std::vector<std::pair<int, int>> all = [] {
    std::vector<std::pair<int, int>> out = {{SOCK_STREAM, IPPROTO_TCP}, {SOCK_DGRAM, IPPROTO_UDP}};
    const vxlan::UniqueFd sctp(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, IPPROTO_SCTP));
    if (sctp.valid()) out.emplace_back(SOCK_STREAM, IPPROTO_SCTP);
    return out;
  }();
  return all;
}

// Listens on every address of a namespace, as most servers do, and says "NAME CLIENT" to whoever
// asks. A connection that says nothing stays open and echoes. `mark`: of its packets, as a program
// may set it for rules of its own.
class Task {
 public:
  Task(const vxlan::NamespaceFd& space, std::string name, int mark = 0) : name_(std::move(name)) {
    for (const Ip& any : {Ip(), Ip::v6({})}) {
      for (const auto& [type, protocol] : kinds()) {
        vxlan::UniqueFd fd = open_socket(space, any, type, protocol);
        const int one = 1;
        if (any.is_v6()) setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &one, sizeof one);
        if (mark != 0) {
          EXPECT_EQ(setsockopt(fd.get(), SOL_SOCKET, SO_MARK, &mark, sizeof mark), 0);
        }
        SocketAddress address = to_sockaddr(any, kTarget);
        EXPECT_EQ(bind(fd.get(), address.get(), address.size), 0) << strerror(errno);
        EXPECT_EQ(type == SOCK_STREAM ? listen(fd.get(), 1024) : 0, 0);
        sockets_.push_back({std::move(fd), type});
      }
    }
    thread_ = std::thread([this] { serve(); });
  }
  ~Task() {
    stopping_ = true;
    thread_.join();
  }

 private:
  void serve() {
    while (!stopping_) {
      std::vector<pollfd> waited;
      for (const auto& [fd, type] : sockets_) waited.push_back({fd.get(), POLLIN, 0});
      for (const auto& fd : open_) waited.push_back({fd.get(), POLLIN, 0});
      if (poll(waited.data(), waited.size(), 50) <= 0) continue;
      const size_t listening = sockets_.size();
      for (size_t i = 0; i < listening; ++i) {
        if (waited[i].revents != 0) answer(sockets_[i].first.get(), sockets_[i].second);
      }
      std::vector<vxlan::UniqueFd> kept;
      for (size_t i = listening; i < waited.size(); ++i) {
        vxlan::UniqueFd& fd = open_[i - listening];
        char buffer[512];
        const ssize_t size =
            waited[i].revents == 0 ? 1 : recv(fd.get(), buffer, sizeof buffer, MSG_DONTWAIT);
        if (waited[i].revents != 0 && size > 0) {
          send(fd.get(), buffer, static_cast<size_t>(size), MSG_NOSIGNAL);
        }
        if (size > 0) kept.push_back(std::move(fd));
      }
      for (size_t i = waited.size() - listening; i < open_.size(); ++i) {
        kept.push_back(std::move(open_[i]));
      }
      open_ = std::move(kept);
    }
  }

  void answer(int fd, int type) {
    sockaddr_storage peer{};
    socklen_t size = sizeof peer;
    auto* const raw = reinterpret_cast<sockaddr*>(&peer);
    if (type == SOCK_STREAM) {
      vxlan::UniqueFd taken(accept4(fd, raw, &size, SOCK_CLOEXEC));
      const std::string said = name_ + " " + text_of(peer) + "\n";
      send(taken.get(), said.data(), said.size(), MSG_NOSIGNAL);
      open_.push_back(std::move(taken));
      return;
    }
    char byte = 0;
    if (recvfrom(fd, &byte, 1, MSG_DONTWAIT, raw, &size) != 1) return;
    const std::string said = name_ + " " + text_of(peer) + "\n";
    sendto(fd, said.data(), said.size(), 0, raw, size);
  }

  const std::string name_;
  std::vector<std::pair<vxlan::UniqueFd, int>> sockets_;
  std::vector<vxlan::UniqueFd> open_;
  std::atomic<bool> stopping_ = false;
  std::thread thread_;
};

// One who asks.
class Client {
 public:
  Client(const vxlan::NamespaceFd& from, const Ip& to, int type, uint16_t own_port = 0,
         std::optional<Ip> own_ip = {}, int protocol = 0, time_t timeout_seconds = 3)
      : fd_(open_socket(from, to, type, protocol)) {
    const timeval patience{timeout_seconds, 0};
    setsockopt(fd_.get(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    setsockopt(fd_.get(), SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    const int one = 1;
    setsockopt(fd_.get(), SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (own_port != 0 || own_ip) {
      SocketAddress own = to_sockaddr(own_ip.value_or(to.is_v4() ? Ip() : Ip::v6({})), own_port);
      EXPECT_EQ(bind(fd_.get(), own.get(), own.size), 0) << strerror(errno);
    }
    SocketAddress address = to_sockaddr(to, kPublished);
    if (connect(fd_.get(), address.get(), address.size) != 0) error_ = strerror(errno);
    if (type == SOCK_DGRAM) say("x");
  }

  void say(const std::string& text) {
    if (send(fd_.get(), text.data(), text.size(), MSG_NOSIGNAL) < 0) error_ = strerror(errno);
  }
  // What is said back, or the error.
  std::string hear() {
    if (!error_.empty()) return error_;
    char buffer[512];
    const ssize_t size = recv(fd_.get(), buffer, sizeof buffer, 0);
    if (size < 0) return strerror(errno);
    return {buffer, static_cast<size_t>(size)};
  }

 private:
  vxlan::UniqueFd fd_;
  std::string error_;
};

class Ingress : public ::testing::Test {
 protected:
  Ingress() : lab_(3), topology_(lab_) {
    lab_.in("fabric", "ip addr add 192.168.90.99/24 dev fab");
    lab_.in("fabric", "ip addr add fd90::99/64 dev fab nodad");
    network_ = topology_.add_network(1, {"10.0.0.0/24", "fd00:1::/64"});
    for (int host = 1; host <= 3; ++host) {
      lab_.in(lab_.host_name(host), "sysctl -qw net.ipv4.ip_forward=1");
      lab_.in(lab_.host_name(host), "sysctl -qw net.ipv6.conf.all.forwarding=1");
      // As many distributions have it.
      lab_.in(lab_.host_name(host), "sysctl -qw net.ipv4.conf.all.rp_filter=1");
      worker::LocalEndpoint& gate = topology_.endpoint(add(host, host));
      gate.gate = true;
      gate.space = {};
      gates_.push_back({address(host, "10.0.0."), mac(host)});
    }
    add(4, 2);
    add(5, 3);
    // The one has another way out, which is not the way back; the other has none at all.
    lab_.in("e5", "ip link add name out type veth peer name beyond");
    lab_.in("e5", "ip link set beyond up");
    lab_.in("e5", "ip link set out up");
    lab_.in("e5", "ip addr add 172.18.0.5/16 dev out");
    topology_.apply(3);
    lab_.in("e5", "ip route add default via 172.18.0.1 dev out");
    lab_.in("e5", "sysctl -qw net.ipv4.conf.all.rp_filter=1");
    state_.network = network_;
    state_.subnets = {prefix("10.0.0.0/24"), prefix("fd00:1::/64")};
    state_.gates = gates_;
    publish({4, 5});
    for (int host = 1; host <= 3; ++host) start(host);
    apply();
  }

  static Ip address(int number, const std::string& net) { return ip(net + std::to_string(number)); }
  static Mac mac(int number) { return Mac({2, 0, 0, 0, 0, static_cast<uint8_t>(number)}); }

  EndpointId add(int number, int host) {
    const std::string last = std::to_string(number);
    return topology_.add_endpoint(number, host, network_,
                                  {"10.0.0." + last + "/24", "fd00:1::" + last + "/64"}, "eth0");
  }

  void start(int host, std::chrono::milliseconds full_pass = std::chrono::milliseconds(500)) {
    worker::IngressPlaneOptions options;
    options.run_dir = lab_.run_dir(host);
    options.host_namespace = lab_.path(lab_.host_name(host));
    options.full_pass_interval = full_pass;
    auto plane = IngressPlane::start(std::move(options));
    ASSERT_TRUE(plane.ok()) << plane.error().message;
    planes_[host] = std::move(*plane);
  }

  // The service has these tasks, and others on nodes that are missed.
  void publish(const std::vector<int>& tasks, const std::vector<int>& missing = {}) {
    PublishedService service;
    service.id = service.name = "web";
    for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP, IPPROTO_SCTP}) {
      service.ports.push_back({protocol, kPublished, kTarget});
    }
    for (const char* const net : {"10.0.0.", "fd00:1::"}) {
      for (const int task : tasks) service.backends.insert_sorted(address(task, net));
      for (const int task : missing) service.missing.insert_sorted(address(task, net));
    }
    state_.services = {std::move(service)};
  }

  IngressState state_of(int host) const {
    IngressState state = state_;
    state.own_gate = worker::OwnGate{mac(host)};
    for (const char* const net : {"10.0.0.", "fd00:1::"}) {
      for (const int number : {4, 5}) {
        state.neighbours.insert_sorted({address(number, net), mac(number)});
      }
    }
    if (host != 1) {
      const int number = host + 2;
      worker::IngressTask task;
      task.id = EndpointId(id_text("end", number));
      task.space.path = lab_.path("e" + std::to_string(number));
      task.tables = {"eth0", address(number, "10.0.0."), address(number, "fd00:1::")};
      state.tasks.push_back(task);
    }
    return state;
  }

  IngressPass set(int host, IngressState state) {
    auto promise = std::make_shared<std::promise<IngressPass>>();
    planes_.at(host)->set_state(
        std::move(state), [promise](IngressPass pass) { promise->set_value(std::move(pass)); });
    return promise->get_future().get();
  }

  void apply() {
    for (int host = 1; host <= 3; ++host) {
      for (const std::string& failure : set(host, state_of(host)).failures()) {
        ADD_FAILURE() << "host " << host << ": " << failure;
      }
    }
  }

  const vxlan::NamespaceFd& outside() const { return lab_.space("fabric"); }
  static std::string host_address(int host, Family family) {
    return (family == Family::kV4 ? "192.168.90.1" : "fd90::1") + std::to_string(host);
  }

  Lab lab_;
  Topology topology_;
  NetworkId network_;
  std::vector<vxlan::IngressGate> gates_;
  IngressState state_;
  std::map<int, std::unique_ptr<IngressPlane>> planes_;
};

}  // namespace shoal::testing
