// Raft's links on the simulated network: each manager dials each other one.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "raft/driver/ports.h"
#include "tests/sim/cluster/fakes/connection.h"

namespace shoal::cluster_sim {

class FakeRaftTransport final : public raft::Transport {
 public:
  struct Handlers {
    std::function<void(raft::Message)> receive;
    std::function<void(raft::RaftId to, bool delivered)> snapshot_sent;
    // These three are as in raft::NetTransport.
    std::function<Status(const manager::Caller&, raft::RaftId from)> admit;
    std::function<uint64_t()> generation;
    std::function<void(raft::RaftId by, uint64_t generation)> refused;
  };

  FakeRaftTransport(Network& network, Process& process) : network_(network), process_(process) {}
  FakeRaftTransport(const FakeRaftTransport&) = delete;
  FakeRaftTransport& operator=(const FakeRaftTransport&) = delete;

  // The handlers must stay valid for as long as the process runs.
  void listen(raft::RaftId id, Handlers handlers);
  // Call it before this object is destroyed.
  void close() { network_.host(process_.host()).raft = nullptr; }
  void send(raft::RaftId to, raft::Message message) override;
  void set_members(const std::vector<raft::Member>& members) override;

 private:
  Status check_sender(const manager::Caller& caller, raft::RaftId from, raft::RaftId to) const;

  Network& network_;
  Process& process_;
  raft::RaftId id_ = 0;
  Handlers handlers_;
  // A member's own word counts more than the configuration, which may be older than its move.
  std::map<raft::RaftId, HostPort> configured_;
  std::map<raft::RaftId, HostPort> addresses_;
  std::map<HostPort, std::shared_ptr<Connection>> links_;
};

}  // namespace shoal::cluster_sim
