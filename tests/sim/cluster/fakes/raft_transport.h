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
  };

  FakeRaftTransport(Network& network, Process& process) : network_(network), process_(process) {}
  FakeRaftTransport(const FakeRaftTransport&) = delete;
  FakeRaftTransport& operator=(const FakeRaftTransport&) = delete;

  // The handlers must stay valid for as long as the process runs.
  void listen(Handlers handlers);
  // Call it before this object is destroyed.
  void close() { network_.host(process_.host()).raft = nullptr; }
  void send(raft::RaftId to, raft::Message message) override;
  void set_members(const std::vector<raft::Member>& members) override;

 private:
  Network& network_;
  Process& process_;
  Handlers handlers_;
  std::map<raft::RaftId, HostIndex> hosts_;  // of the members, and of those that sent a message
  std::map<HostIndex, std::shared_ptr<Connection>> links_;
};

}  // namespace shoal::cluster_sim
