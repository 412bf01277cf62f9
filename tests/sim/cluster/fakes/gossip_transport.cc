#include "tests/sim/cluster/fakes/gossip_transport.h"

#include <utility>

namespace shoal::cluster_sim {

using gossip::Reach;
using Side = Connection::Side;

struct FakeGossipTransport::Exchange {
  std::shared_ptr<Process> client;
  std::shared_ptr<Connection> connection;
  FinishProbe finish;

  void end(Reach reach, std::optional<Bytes> answer) {
    if (!finish) return;
    connection->abort(Side::kClient);
    client->post([finish = std::exchange(finish, nullptr), reach, answer = std::move(answer)] {
      if (answer) Process::charge(Work::kByte, answer->size());
      finish(reach, answer);
    });
  }
};

void FakeGossipTransport::start(Hooks hooks) {
  hooks_ = std::move(hooks);
  network_.host(process_.host()).gossip = this;
  network_.host(process_.host()).gossip_port = port_;
}

void FakeGossipTransport::close() {
  lifetime_.end();
  FakeGossipTransport*& listener = network_.host(process_.host()).gossip;
  if (listener == this) listener = nullptr;
}

void FakeGossipTransport::wait(std::function<void()> ready) {
  ready_ = std::move(ready);
  wake();
}

void FakeGossipTransport::wake() {
  if (ready_ && !queued_.empty()) process_.deliver(lifetime_.guard(std::exchange(ready_, nullptr)));
}

void FakeGossipTransport::arrive(Datagram datagram) {
  if (queued_.size() < kMaxQueued) queued_.push_back(std::move(datagram));
  wake();
}

std::span<const gossip::Transport::Received> FakeGossipTransport::receive() {
  batch_.clear();
  received_.clear();
  for (; !queued_.empty() && batch_.size() < kBatch; queued_.pop_front()) {
    Bytes& packet = batch_.emplace_back(std::move(queued_.front().bytes));
    Process::charge(Work::kPacket);
    Process::charge(Work::kByte, packet.size());
    received_.push_back({queued_.front().from, packet});
  }
  return received_;
}

void FakeGossipTransport::add(const HostPort& to, size_t size) {
  ++sent_.packets;
  sent_.bytes += size;
  send(network_, process_.host(), to, Bytes(outgoing_.data(), outgoing_.data() + size));
}

void FakeGossipTransport::send(Network& network, HostIndex from, const HostPort& to, Bytes bytes) {
  Process::charge(Work::kPacket);
  Process::charge(Work::kByte, bytes.size());
  const std::optional<HostIndex> host = network.host_at(to.ip);
  const auto delay = host ? network.transit(from, *host, kGossipPort, bytes.size()) : std::nullopt;
  if (!host || !delay) return;
  if (network.host(*host).gossip_port != to.port) return;
  Datagram datagram{{network.address_of(from), network.host(from).gossip_port}, std::move(bytes)};
  network.world().after(*delay,
                        [&sockets = network.host(*host), datagram = std::move(datagram)]() mutable {
                          if (sockets.gossip != nullptr)
                            sockets.gossip->arrive(std::move(datagram));
                        });
}

void FakeGossipTransport::ask(const HostPort& to, Bytes sealed, Finish finish) {
  probe(to, std::move(sealed), kExchangeTimeout,
        [finish = std::move(finish)](Reach, std::optional<Bytes> answer) {
          finish(std::move(answer));
        });
}

void FakeGossipTransport::probe(const HostPort& to, Bytes sealed, Duration timeout,
                                FinishProbe finish) {
  const auto exchange = std::make_shared<Exchange>(
      Exchange{process_.shared_from_this(), Connection::dial(network_, process_, to, kGossipPort),
               lifetime_.guard(std::move(finish))});
  const size_t size = sealed.size();
  Process::charge(Work::kByte, size);
  exchange->connection->on_closed(Side::kClient,
                                  [exchange] { exchange->end(Reach::kRefused, {}); });
  exchange->connection->send(
      Side::kClient, size,
      [&sockets = network_.host(network_.owner_of(to.ip)), exchange, sealed = std::move(sealed)] {
        if (sockets.gossip == nullptr) return exchange->connection->close(Side::kServer);
        sockets.gossip->serve(exchange, sealed);
      });
  process_.world().after(timeout, [exchange] {
    exchange->end(exchange->connection->accepted() ? Reach::kStalled : Reach::kSilent, {});
  });
}

void FakeGossipTransport::serve(const std::shared_ptr<Exchange>& exchange, Bytes question) {
  process_.post(lifetime_.guard([this, exchange, question = std::move(question)]() mutable {
    Process::charge(Work::kConnection);
    const Bytes answer = hooks_.answer(question);
    Process::charge(Work::kByte, question.size() + answer.size());
    if (!answer.empty()) {
      exchange->connection->send(Side::kServer, answer.size(),
                                 [exchange, answer] { exchange->end(Reach::kAnswers, answer); });
    }
    exchange->connection->close(Side::kServer);
  }));
}

}  // namespace shoal::cluster_sim
