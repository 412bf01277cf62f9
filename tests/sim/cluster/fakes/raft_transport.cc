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

void FakeRaftTransport::listen(Handlers handlers) {
  handlers_ = std::move(handlers);
  network_.host(process_.host()).raft = this;
}

void FakeRaftTransport::set_members(const std::vector<raft::Member>& members) {
  for (const raft::Member& member : members) {
    const Result<HostPort> address = HostPort::parse(member.address);
    if (const auto host = address ? network_.host_at(address->ip) : std::nullopt) {
      hosts_[member.id] = *host;
    }
  }
}

void FakeRaftTransport::send(raft::RaftId to, raft::Message message) {
  constexpr auto kSide = Connection::Side::kClient;
  const auto host = hosts_.find(to);
  if (host == hosts_.end() || !process_.alive()) return;
  std::shared_ptr<Connection>& link = links_[host->second];
  if (link && link->stalled_for(kSide) > kLinkTimeout) link->abort(kSide);
  if (!link || !link->is_open(kSide)) {
    link = Connection::dial(network_, process_, host->second, kClusterPort);
  }
  if (message.type == raft::MessageType::kSnapshot) {
    process_.post([this, to, delivered = link->accepted() && link->stalled_for(kSide) == 0s] {
      handlers_.snapshot_sent(to, delivered);
    });
  }
  const size_t bytes = size_of(message);
  charge_packet(bytes);
  link->send(kSide, bytes,
             [&sockets = network_.host(host->second), from = process_.host(), bytes,
              message = std::move(message)] {
               FakeRaftTransport* const peer = sockets.raft;
               if (peer == nullptr) return;
               peer->hosts_.try_emplace(message.from, from);
               peer->process_.post([peer, bytes, message] {
                 charge_packet(bytes);
                 peer->handlers_.receive(message);
               });
             });
}

}  // namespace shoal::cluster_sim
