// DatagramRelay is the UDP part of LoopbackRelay. Each client gets a socket of its own towards the
// endpoint, so that replies find their client. A flow ends after 90 idle seconds, as in Docker.
//
// Thread rule: the relay's thread.
#pragma once

#include <netinet/in.h>

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/types/time.h"
#include "worker/host/hostnet/descriptor_lease.h"
#include "worker/host/hostnet/loopback_relay.h"

namespace shoal::worker {

// Returns a non-blocking socket of `type` that connects to either family, or an invalid one.
UniqueFd begin_relay_connect(const Ip& to, uint16_t port, int type);
// Returns whether the listener relays what a client has sent to the address `local`.
bool relays_address(const LoopbackRelay::Listener& listener, const in6_addr& local);

class DatagramRelay {
 public:
  explicit DatagramRelay(int epoll) : epoll_(epoll) {}

  // Each of these two passes one datagram on. from_server() returns false for an unknown socket.
  void from_client(const LoopbackRelay::Listener& listener, Instant now);
  bool from_server(int socket, Instant now);

  void drop(int listening_socket);
  void expire(Instant now);
  bool empty() const { return flows_.empty(); }

 private:
  // The listening socket, the client's address and port, and the address that it has sent to.
  using Key = std::pair<int, std::string>;
  struct Flow {
    sockaddr_in6 client{};
    in6_pktinfo local{};
    std::vector<Ip> untried;
    uint16_t port = 0;
    std::string last;  // It is sent again if the endpoint refuses it, while addresses are untried.
    UniqueFd server;
    std::optional<DescriptorLease> lease;
    Instant used;
  };
  using Flows = std::map<Key, Flow>;

  // Ends the flow and returns false if no address is left.
  bool connect_next(Flows::iterator flow);
  Flows::iterator end(Flows::iterator flow);

  const int epoll_;
  Flows flows_;
  std::map<int, Flows::iterator> by_server_;
  std::string buffer_;
  Instant next_expiry_;
};

}  // namespace shoal::worker
