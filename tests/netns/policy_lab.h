// The fixture of the policy table's tests: a guarded server on h1, and on each host one client that
// it allows and one that it does not.
#pragma once

#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>

#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "vxlan/filter/policy_flows.h"

namespace shoal::testing {

inline bool is_ready(const vxlan::UniqueFd& fd, short events, int timeout_ms = 0) {
  pollfd poller{fd.get(), events, 0};
  return poll(&poller, 1, timeout_ms) == 1;
}

inline vxlan::UniqueFd bound_socket(const vxlan::NamespaceFd& space, const Ip& address,
                                    uint16_t port, int type) {
  vxlan::UniqueFd fd = open_socket(space, address, type | SOCK_NONBLOCK, 0);
  const int on = 1;
  setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  SocketAddress own = to_sockaddr(address, port);
  EXPECT_EQ(bind(fd.get(), own.get(), own.size), 0) << strerror(errno);
  return fd;
}

inline void send_datagram(const vxlan::UniqueFd& fd, const Ip& to, uint16_t port, size_t size = 1) {
  SocketAddress target = to_sockaddr(to, port);
  const std::string text(size, 'x');
  sendto(fd.get(), text.data(), size, 0, target.get(), target.size);
}

inline bool receives_datagram(const vxlan::UniqueFd& fd, int timeout_ms = 5000) {
  char byte = 0;
  return is_ready(fd, POLLIN, timeout_ms) && recv(fd.get(), &byte, 1, 0) == 1;
}

class PolicyLab : public ::testing::Test {
 protected:
  enum Endpoint { kServer = 1, kLocalFriend, kLocalOther, kRemoteFriend, kRemoteOther };

  PolicyLab() : lab_(2), topology_(lab_) {
    lab_.set_full_pass(std::chrono::milliseconds(100));
    network_ = topology_.add_network(1, {"10.0.1.0/24", "fd01::/64"});
    for (int number = kServer; number <= kRemoteOther; ++number) {
      topology_.add_endpoint(number, number < kRemoteFriend ? 1 : 2, network_,
                             {v4(number).str() + "/24", v6(number).str() + "/64"});
    }
    policies_.confirmed = true;
  }

  static EndpointId id(int number) { return EndpointId(id_text("end", number)); }
  static Mac mac(int number) { return Mac({2, 0, 0, 0, 0, static_cast<uint8_t>(number)}); }
  static Ip v4(int number) { return ip("10.0.1." + std::to_string(number)); }
  static Ip v6(int number) { return ip("fd01::" + std::to_string(number)); }
  static vxlan::AllowedPeer peer(int number) { return {mac(number), {v4(number), v6(number)}}; }
  static vxlan::EndpointPolicy friends_at(std::vector<vxlan::AllowedPorts> ports) {
    return {.restricted = true,
            .rules = {{{peer(kLocalFriend), peer(kRemoteFriend)}, std::move(ports)}}};
  }

  const vxlan::NamespaceFd& space(int number) { return lab_.space(Topology::space_name(number)); }
  std::string in(int number, const std::string& command) {
    return lab_.in(Topology::space_name(number), command);
  }
  std::string run_nft(const std::string& command, int host = 1) {
    return lab_.in_overlay(host, network_, "nft '" + command + "'");
  }

  void set_policy(int number, vxlan::EndpointPolicy policy) {
    policies_.by_endpoint[id(number)] =
        std::make_shared<const vxlan::EndpointPolicy>(std::move(policy));
  }
  worker::PassResult pass(int host) {
    if (!planes_.contains(host)) planes_[host] = &lab_.start(host);
    worker::WorkerState state = topology_.state_of(host);
    state.policies = policies_;
    return set_state(*planes_[host], std::move(state));
  }
  void apply() {
    for (const int host : {1, 2}) {
      for (const std::string& failure : pass(host).failures()) ADD_FAILURE() << failure;
    }
  }
  void enforce(vxlan::EndpointPolicy policy) {
    set_policy(kServer, std::move(policy));
    apply();
  }

  std::vector<vxlan::PolicyFlow> records() {
    const auto overlay = vxlan::NamespaceFd::open(lab_.overlay_path(1, network_));
    const auto read = vxlan::read_policy_flows(*overlay);
    EXPECT_TRUE(read.ok()) << read.error().message;
    return read.ok() ? read->flows : std::vector<vxlan::PolicyFlow>();
  }
  uint64_t count(vxlan::FlowVerdict verdict, uint16_t port) {
    uint64_t sum = 0;
    for (const vxlan::PolicyFlow& flow : records()) {
      if (flow.verdict == verdict && flow.destination_port == port) sum += flow.count;
    }
    return sum;
  }

  // Tries a new flow to the server, and waits until it arrives or is recorded as denied.
  bool reaches(int client, const Ip& address, int type, uint16_t port,
               std::optional<Ip> source = {}) {
    const uint64_t denied = count(vxlan::FlowVerdict::kDenied, port);
    const vxlan::UniqueFd server = bound_socket(space(kServer), address, port, type);
    const Ip own = source.value_or(Ip::from_number(address.family(), 0));
    const vxlan::UniqueFd fd = bound_socket(space(client), own, 0, type);
    if (type == SOCK_STREAM) {
      listen(server.get(), 1);
      SocketAddress target = to_sockaddr(address, port);
      EXPECT_TRUE(connect(fd.get(), target.get(), target.size) == 0 || errno == EINPROGRESS);
    } else {
      send_datagram(fd, address, port);
    }
    EXPECT_TRUE(eventually([&] {
      return is_ready(server, POLLIN) || count(vxlan::FlowVerdict::kDenied, port) > denied;
    })) << "e"
        << client << " to port " << port << " neither arrived nor was denied";
    return is_ready(server, POLLIN);
  }

  Lab lab_;
  Topology topology_;
  NetworkId network_;
  worker::EndpointPolicies policies_;
  std::map<int, worker::DataPlane*> planes_;
};

}  // namespace shoal::testing
