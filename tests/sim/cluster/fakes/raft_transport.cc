#include "tests/sim/cluster/fakes/raft_transport.h"

#include <utility>

#include "raft/snapshot_data.h"

namespace shoal::cluster_sim {
namespace {

// A link whose data has waited this long is dialed again, and its data is dropped.
constexpr Duration kLinkTimeout = 1s;
constexpr size_t kHeaderBytes = 48;

size_t size_of(const raft::Message& message) {
  size_t bytes = kHeaderBytes;
  for (const raft::Entry& entry : message.entries) bytes += kHeaderBytes + entry.data.size();
  if (message.snapshot && message.snapshot->data) bytes += message.snapshot->data->size();
  return bytes;
}

void charge_packet(size_t bytes) {
  Process::charge(Work::kPacket);
  Process::charge(Work::kByte, bytes);
}

}  // namespace

void FakeRaftTransport::listen(raft::RaftId id, Handlers handlers) {
  id_ = id;
  handlers_ = std::move(handlers);
  network_.host(process_.host()).raft = this;
}

void FakeRaftTransport::set_members(const std::vector<raft::Member>& members) {
  for (const raft::Member& member : members) {
    const HostPort address = *HostPort::parse(member.address);
    if (std::exchange(configured_[member.id], address) != address) addresses_[member.id] = address;
  }
}

Status FakeRaftTransport::check_sender(const manager::Caller& caller, raft::RaftId from,
                                       raft::RaftId to) const {
  SHOAL_TRY(handlers_.admit(caller, from));
  return to == id_ ? ok_status() : Status(invalid_argument("this is another member's address"));
}

void FakeRaftTransport::send(raft::RaftId to, raft::Message message) {
  constexpr auto kSide = Connection::Side::kClient;
  const auto address = addresses_.find(to);
  if (address == addresses_.end() || !process_.alive()) return;
  std::shared_ptr<Connection>& link = links_[address->second];
  if (link && link->stalled_for(kSide) > kLinkTimeout) link->abort(kSide);
  if (!link || !link->is_open(kSide)) {
    link = Connection::dial(network_, process_, address->second, kClusterPort);
  }
  if (message.type == raft::MessageType::kSnapshot) {
    process_.post([this, to, delivered = link->accepted() && link->stalled_for(kSide) == 0s] {
      handlers_.snapshot_sent(to, delivered);
    });
  }
  const size_t bytes = size_of(message);
  charge_packet(bytes);
  const Network::Sockets& own = network_.host(process_.host());
  link->send(
      kSide, bytes,
      [this, &sockets = network_.host(network_.owner_of(address->second.ip)), to, bytes,
       from = HostPort{own.address, own.cluster_port}, caller = own.certificate,
       weak = std::weak_ptr(link), message = std::move(message)] {
        FakeRaftTransport* const peer = sockets.raft;
        if (peer == nullptr) return;
        if (const Status admitted = peer->check_sender(caller, message.from, to); !admitted) {
          const std::shared_ptr<Connection> back = weak.lock();
          if (!back || admitted.error().code != ErrorClass::kPermissionDenied) return;
          return back->send(Connection::Side::kServer, 0,
                            [this, to, generation = peer->handlers_.generation()] {
                              process_.post(std::bind_front(handlers_.refused, to, generation));
                            });
        }
        peer->addresses_[message.from] = from;
        peer->process_.post([peer, bytes, message] {
          charge_packet(bytes);
          peer->handlers_.receive(message);
        });
      });
}

}  // namespace shoal::cluster_sim
