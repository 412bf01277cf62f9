// Connection is a TCP connection between the kernels of two hosts. Segments arrive in order. While
// the path is broken in either direction, they are retransmitted with Linux's exponential backoff.
//
// The kernel accepts connections and data for a process that is paused, and resets those of a
// process that has exited. A host without power says nothing, nor does an address that its host
// has given up.
#pragma once

#include <array>
#include <deque>
#include <memory>

#include "tests/sim/cluster/fakes/network.h"

namespace shoal::cluster_sim {

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  enum class Side : uint8_t { kClient, kServer };

  // `service` is kClusterPort or kGossipPort. Data may be sent immediately.
  static std::shared_ptr<Connection> dial(Network& network, Process& client, const HostPort& server,
                                          uint16_t service);
  Connection(Network& network, HostIndex client, const HostPort& server, uint16_t service);

  // `arrive` is called by the receiver's kernel, and only while the receiver's process exists.
  void send(Side from, size_t bytes, Job arrive);
  // `closed` is called by the kernel when the peer has closed or reset the connection.
  void on_closed(Side side, Job closed) { end(side).closed = std::move(closed); }
  // The peer hears of it after the data that was sent before.
  void close(Side side);
  // Like close(), but discards the data that is still waiting.
  void abort(Side side);

  bool is_open(Side side) const { return ends_.at(static_cast<size_t>(side)).open; }
  // Whether the server's kernel has accepted the connection.
  bool accepted() const { return ends_.back().process != nullptr; }
  // Returns how long the oldest segment from that side has waited for the path.
  Duration stalled_for(Side from) const;

 private:
  struct Segment {
    size_t bytes = 0;
    Job arrive;
  };
  struct End {
    HostIndex host = 0;
    Ip address;
    std::shared_ptr<Process> process;
    std::shared_ptr<Job> cleanup;
    bool open = true;
    Job closed;
    std::deque<Segment> unsent;
    Duration timeout{};  // It is zero unless a retransmission is pending.
    Instant stalled_since;
    Instant last_arrival;
  };

  static Side other(Side side) { return side == Side::kClient ? Side::kServer : Side::kClient; }
  End& end(Side side) { return ends_.at(static_cast<size_t>(side)); }
  void bind(Side side, std::shared_ptr<Process> process);
  bool has_moved(const End& end) const { return network_.address_of(end.host) != end.address; }
  void transmit(Side from);
  void deliver(Side to, const Job& arrive);
  void reset(Side side);

  Network& network_;
  const uint16_t service_;
  const uint16_t port_;
  std::array<End, 2> ends_;
};

}  // namespace shoal::cluster_sim
