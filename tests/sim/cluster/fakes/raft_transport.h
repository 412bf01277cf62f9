// Raft's links on the simulated network: each manager dials each other one.
#pragma once

#include <map>
#include <memory>

#include "raft/driver/driver.h"
#include "tests/sim/cluster/fakes/connection.h"

namespace shoal::cluster_sim {

class FakeRaftTransport final : public raft::Transport {
 public:
  FakeRaftTransport(Network& network, Process& process) : network_(network), process_(process) {}
  ~FakeRaftTransport() override;
  FakeRaftTransport(const FakeRaftTransport&) = delete;
  FakeRaftTransport& operator=(const FakeRaftTransport&) = delete;

  // The driver must exist for as long as the process runs.
  void listen(raft::Driver& driver);
  void send(raft::RaftId to, raft::Message message) override;
  void set_members(const std::vector<raft::Member>& members) override;

 private:
  Network& network_;
  Process& process_;
  raft::Driver* driver_ = nullptr;
  std::map<raft::RaftId, HostIndex> hosts_;  // of the members, and of those that sent a message
  std::map<HostIndex, std::shared_ptr<Connection>> links_;
};

}  // namespace shoal::cluster_sim
