// Gossip's sockets on the simulated network.
#pragma once

#include <deque>
#include <vector>

#include "base/types/lifetime.h"
#include "gossip/driver/transport.h"
#include "tests/sim/cluster/fakes/connection.h"

namespace shoal::cluster_sim {

class FakeGossipTransport final : public gossip::Transport {
 public:
  FakeGossipTransport(Network& network, Process& process, uint16_t port)
      : network_(network), process_(process), port_(port) {}
  ~FakeGossipTransport() override { close(); }

  // Sends a datagram to a gossip port from any process of the host.
  static void send(Network& network, HostIndex from, const HostPort& to, Bytes bytes);

  void start(Hooks hooks) override;
  uint16_t port() const override { return port_; }
  // The socket listens on whichever address its host has.
  Status rebind(const HostPort& /*at*/) override { return ok_status(); }
  void close() override;

  void wait(std::function<void()> ready) override;
  std::span<const Received> receive() override;
  std::span<uint8_t> next() override { return outgoing_; }
  void add(const HostPort& to, size_t size) override;
  void flush() override {}
  const Sent& sent() const override { return sent_; }
  bool take_too_large() override { return false; }

  void ask(const HostPort& to, Bytes sealed, Finish finish) override;
  void probe(const HostPort& to, Bytes sealed, Duration timeout, FinishProbe finish) override;

 private:
  // The socket's receive buffer holds about this many datagrams.
  static constexpr size_t kMaxQueued = 2048;

  struct Datagram {
    HostPort from;
    Bytes bytes;
  };
  struct Exchange;

  void arrive(Datagram datagram);
  void wake();
  void serve(const std::shared_ptr<Exchange>& exchange, Bytes question);

  Network& network_;
  Process& process_;
  const uint16_t port_;
  Hooks hooks_;
  std::function<void()> ready_;
  std::deque<Datagram> queued_;
  std::vector<Bytes> batch_;  // The packets of received_ point into it.
  std::vector<Received> received_;
  Bytes outgoing_ = Bytes(gossip::kMaxDatagram);
  Sent sent_;
  Lifetime lifetime_;
};

}  // namespace shoal::cluster_sim
