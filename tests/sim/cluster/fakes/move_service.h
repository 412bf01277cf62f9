// FakeMoveService stands for node/storage. It answers the leader's calls of a move as
// proto/agent_storage.proto specifies, and changes the host's volumes one write at a time.
//
// It must live until its process has exited.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/rpc/call.h"
#include "tests/sim/cluster/fakes/containerd.h"
#include "tests/sim/cluster/fakes/network.h"

namespace shoal::agent {
class StorageReport;
}

namespace shoal::cluster_sim {

class FakeMoveService final : public rpc::Handler {
 public:
  FakeMoveService(Containerd& containerd, Device& disk, Network& network, Process& process);
  ~FakeMoveService() override;
  FakeMoveService(const FakeMoveService&) = delete;
  FakeMoveService& operator=(const FakeMoveService&) = delete;

  void handle(std::shared_ptr<rpc::Call> call) override;
  void open(std::shared_ptr<rpc::Stream> stream) override {
    stream->finish(unimplemented("the simulator has no such stream"));
  }
  void after(std::function<void()> work) override { process_.post(std::move(work)); }

 private:
  struct Transfer;
  struct Operation;
  using CallPtr = std::shared_ptr<rpc::Call>;
  using OperationPtr = std::shared_ptr<Operation>;
  using Write = std::function<Status()>;

  void later(Duration delay, Job job);
  void examine(const CallPtr& call);
  void describe(const std::string& name, agent::StorageReport& report) const;
  Status check_unused(const std::string& name) const;

  void begin(const OperationPtr& operation);
  // Makes the writes in turn, and then calls `done`. An error ends the operation.
  void write_in_turn(const OperationPtr& operation, std::vector<Write> writes, const Job& done);
  std::vector<Write> writes_of(const Operation& operation);
  void add_installation(const Operation& operation, int index, std::vector<Write>& writes);
  void discard(const Operation& operation);
  static void finish(Operation& operation, const Status& result);

  // Whether the two hosts reach each other, or a manager that can relay their stream.
  bool reaches(HostIndex peer) const;
  Result<std::vector<VolumeFiles>> read_originals(const Operation& operation) const;
  void connect(const OperationPtr& operation);
  void send(const OperationPtr& operation);
  void accept(const OperationPtr& operation);
  void receive(const OperationPtr& operation);

  Containerd& containerd_;
  HostVolumes& volumes_;
  Device& disk_;
  Network& network_;
  Process& process_;
  World& world_;
  std::map<std::string, OperationPtr> operations_;  // the latest of each move
};

}  // namespace shoal::cluster_sim
