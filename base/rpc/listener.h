// Listener: accepts connections on the cluster port or the local socket and hands them to gRPC.
//
// gRPC's own listener ends for good when the process runs out of descriptors, which anyone who
// reaches the port could bring about, and takes connections as fast as they come, each with the
// memory of a TLS handshake. This one never ends, leaves descriptors for the rest of the daemon,
// and gives gRPC so many connections a second. The others wait in a queue, and one whose client has
// given up meanwhile is dropped without using up the rate.
// ConnectionBudget bounds the open ones. The local socket has no rate limits, because the operator
// would have to queue behind a client that floods it.
//
// A second protocol can share the port when its connections begin with a byte that gRPC's never
// begin with (TLS: 0x16). A connection is given away when its first byte is there, which is left in
// it; who says nothing is dropped after kFirstByteMs. The second protocol bypasses gRPC's queue, so
// managers can elect a leader while every worker reconnects.
//
// Thread rule: a thread of its own accepts and calls the takers; refused() from any thread.
#pragma once

#include <grpcpp/server_builder.h>
#include <poll.h>

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/rpc/connection_budget.h"
#include "base/runtime/unique_fd.h"
#include "base/types/ip.h"
#include "base/types/rate_limit.h"
#include "base/types/result.h"
#include "base/types/time.h"

namespace shoal {

// New connections: the burst of a cluster whose leader changed, and with the time a handshake may
// take (node/manager_part.cc) a bound on how many are unproved.
inline constexpr double kAcceptsPerSecond = 250;
inline constexpr double kAcceptBurst = 500;
// So many accepted connections may be silent or wait for gRPC. Further ones wait in the kernel.
inline constexpr size_t kMaxWaitingConnections = 4096;
inline constexpr int kFirstByteMs = 5'000;

// Of the connections that begin with `first_byte`, so many a second; the others are closed.
struct GuestProtocol {
  uint8_t first_byte = 0;
  double per_second = 0;
  std::function<void(UniqueFd)> take;  // none: there is no such protocol
};

class Listener {
 public:
  using Acceptor = grpc::experimental::ExternalConnectionAcceptor;

  // Binds and listens. kAlreadyExists when the port is taken. An unspecified address takes both
  // families where the host has both.
  static Result<std::unique_ptr<Listener>> open(const HostPort& listen);
  // A stream socket that is bound already.
  static Result<std::unique_ptr<Listener>> take(UniqueFd bound);
  // A socket at `path`, which must not exist, for its owner and group.
  static Result<std::unique_ptr<Listener>> open_unix(
      const std::string& path, size_t max_connections = ConnectionBudget::kMaxConnections,
      size_t spares = ConnectionBudget::kSpares);
  ~Listener();
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  // Begins to accept. The server must have been started and must outlive stop().
  // Each guest has a rate of its own, and the later ones need a first one.
  void start(std::unique_ptr<Acceptor> acceptor, GuestProtocol guest = {},
             GuestProtocol second = {}, GuestProtocol third = {});
  // Begins to accept on a socket that gRPC does not share. `take` must not block.
  void start(std::function<void(UniqueFd)> take) { start(nullptr, {.take = std::move(take)}); }
  void stop();
  // Shuts down every accepted connection that is still open, even if gRPC now owns it.
  // Any thread.
  void disconnect_all() { budget_.disconnect_all(); }
  uint64_t refused() const { return refused_; }
  // As bound.
  Result<HostPort> address() const;

 private:
  struct Guest {
    GuestProtocol protocol;
    RateLimit rate;
  };
  struct Silent {
    UniqueFd fd;
    Instant until;
  };

  static Result<std::unique_ptr<Listener>> make(
      UniqueFd socket, size_t max_connections = ConnectionBudget::kMaxConnections,
      size_t spares = ConnectionBudget::kSpares);
  Listener(UniqueFd socket, UniqueFd wake, size_t max_connections, size_t spares)
      : socket_(std::move(socket)),
        wake_(std::move(wake)),
        budget_(socket_.get(), max_connections, spares) {}
  void run();
  bool wait(bool for_connections);
  bool accept_waiting();
  bool accept_one();
  void sort(UniqueFd connection);
  bool give(UniqueFd& connection);
  void give_to_grpc(UniqueFd connection);
  void look_at_silent();
  void serve_queue();

  UniqueFd socket_;
  UniqueFd wake_;  // readable when it is time to end
  ConnectionBudget budget_;
  std::unique_ptr<Acceptor> acceptor_;
  std::vector<Guest> guests_;
  RateLimit accept_rate_{kAcceptsPerSecond, kAcceptBurst};
  RateLimit grpc_rate_{kAcceptsPerSecond, kAcceptBurst};
  std::deque<UniqueFd> queue_;  // for gRPC
  std::deque<Silent> silent_;   // in the order of their ends
  std::vector<pollfd> poll_;    // the wake-up, the listening socket, the silent ones
  std::atomic<uint64_t> refused_{0};
  std::thread thread_;
};

}  // namespace shoal
