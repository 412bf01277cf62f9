// StreamedChannel moves the input and the output of a TaskChannel over a stream to the client's
// manager (docs/protocol/streams.md). The steps of agent_exec.proto then carry no data. They renew
// the lease, resize the terminal and stop the command.
//
// A stream that fails only ends the copying. The process ends with the Stop step or the lease.
//
// Thread rule: as for TaskChannel.
#pragma once

#include <condition_variable>
#include <mutex>

#include "base/runtime/crew.h"
#include "base/runtime/node_streams.h"
#include "worker/tasks/task_channel.h"

namespace shoal::worker {

// The references outlive the jobs on `threads`.
struct ExecStreamPorts {
  NodeStreams& streams;
  Crew& threads;
  std::stop_token stopping;
};

class StreamedChannel final : public TaskChannel,
                              public std::enable_shared_from_this<StreamedChannel> {
 public:
  StreamedChannel(ExecStreamPorts ports, std::shared_ptr<TaskChannel> task)
      : ports_(std::move(ports)), task_(std::move(task)) {}

  // Connects and copies in the background.
  void start(const NodeId& client_node, const std::string& exec_id);

  // It only waits, so that the renewals of the lease keep a slow pace.
  agent::TaskExecResponse read() override;
  Result<uint32_t> write(const agent::TaskExecRequest::Write& request) override {
    return task_->write(request);
  }
  void await_input(uint64_t bytes) override;
  void detach() override;
  std::optional<int32_t> hang_up() override;

 private:
  bool has_ended() const { return end_.stop_requested() || ports_.stopping.stop_requested(); }
  void end();
  // Returns the exit code, if the task has exited by itself.
  std::optional<int32_t> leave();
  Status copy_input(NodeStream& stream);
  Status copy_output(NodeStream& stream);

  const ExecStreamPorts ports_;
  const std::shared_ptr<TaskChannel> task_;
  std::stop_source end_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  NodeStreamPtr stream_;
  uint64_t input_bytes_ = 0;
  std::optional<int32_t> exit_code_;
  bool has_left_ = false;
};

}  // namespace shoal::worker
