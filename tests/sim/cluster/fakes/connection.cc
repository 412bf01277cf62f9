#include "tests/sim/cluster/fakes/connection.h"

#include <algorithm>
#include <utility>

namespace shoal::cluster_sim {
namespace {

// These are TCP_RTO_MIN and TCP_RTO_MAX.
constexpr Duration kMinRetransmit = 200ms;
constexpr Duration kMaxRetransmit = 120s;

}  // namespace

Connection::Connection(Network& network, HostIndex client, const HostPort& server, uint16_t service)
    : network_(network), service_(service), port_(server.port) {
  end(Side::kClient).host = client;
  end(Side::kClient).address = network.address_of(client);
  end(Side::kServer).host = network.owner_of(server.ip);
  end(Side::kServer).address = server.ip;
}

std::shared_ptr<Connection> Connection::dial(Network& network, Process& client,
                                             const HostPort& server, uint16_t service) {
  auto connection = std::make_shared<Connection>(network, client.host(), server, service);
  connection->bind(Side::kClient, client.shared_from_this());
  Process::charge(Work::kConnection);
  connection->send(Side::kClient, 0, [] {});
  return connection;
}

void Connection::bind(Side side, std::shared_ptr<Process> process) {
  End& own = end(side);
  own.process = std::move(process);
  own.cleanup = std::make_shared<Job>([this, side] { close(side); });
  own.process->at_exit(own.cleanup);
}

void Connection::send(Side from, size_t bytes, Job arrive) {
  End& sender = end(from);
  if (!sender.open) return;
  sender.unsent.push_back({bytes, std::move(arrive)});
  if (sender.timeout == Duration::zero()) transmit(from);
}

void Connection::close(Side side) {
  const auto self = shared_from_this();  // The callback that is released here may own this object.
  send(side, 0, [this, side] { reset(other(side)); });
  end(side).open = false;
  end(side).closed = nullptr;
}

void Connection::abort(Side side) {
  end(side).unsent.clear();
  close(side);
}

Duration Connection::stalled_for(Side from) const {
  const End& sender = ends_.at(static_cast<size_t>(from));
  if (sender.timeout == Duration::zero()) return {};
  return network_.world().now() - sender.stalled_since;
}

void Connection::transmit(Side from) {
  World& world = network_.world();
  End& sender = end(from);
  const HostIndex to = end(other(from)).host;
  if (sender.process->lost_power()) return sender.unsent.clear();
  for (; !sender.unsent.empty(); sender.unsent.pop_front()) {
    Segment& segment = sender.unsent.front();
    const auto delay = network_.transit(sender.host, to, service_, segment.bytes);
    if (!delay || !network_.passes(to, sender.host, service_) ||
        std::ranges::any_of(ends_, std::bind_front(&Connection::has_moved, this))) {
      if (sender.timeout == Duration::zero()) sender.stalled_since = world.now();
      sender.timeout = std::clamp(sender.timeout * 2, kMinRetransmit, kMaxRetransmit);
      return world.after(sender.timeout,
                         [self = shared_from_this(), from] { self->transmit(from); });
    }
    sender.timeout = {};
    sender.last_arrival = std::max(sender.last_arrival, world.now() + *delay);
    world.at(sender.last_arrival,
             [self = shared_from_this(), from, arrive = std::move(segment.arrive)] {
               self->deliver(other(from), arrive);
             });
  }
  sender.timeout = {};
}

void Connection::deliver(Side to, const Job& arrive) {
  End& receiver = end(to);
  const Network::Sockets& sockets = network_.host(receiver.host);
  if (!sockets.powered) return;
  if (!receiver.process && receiver.open) {
    receiver.open = service_ == kGossipPort
                        ? sockets.gossip != nullptr && sockets.gossip_port == port_
                        : sockets.dispatcher != nullptr && sockets.cluster_port == port_;
    if (receiver.open) bind(to, sockets.process);
  }
  if (receiver.open && receiver.process->alive()) return arrive();
  // The reset must not overtake the data that this end sent before it closed.
  if (!receiver.unsent.empty()) return;
  World& world = network_.world();
  world.at(std::max(world.now() + 100us, receiver.last_arrival),
           [self = shared_from_this(), to] { self->reset(other(to)); });
}

void Connection::reset(Side side) {
  End& own = end(side);
  own.open = false;
  own.unsent.clear();
  const Job closed = std::exchange(own.closed, nullptr);
  if (closed && own.process->alive()) closed();
}

}  // namespace shoal::cluster_sim
