// TaskProcess is one command of `shoal service exec`. It takes the place that a local client has in
// `shoal exec`: it opens the process's pipes, and moves their data one chunk at a time.
//
// Thread rule: any thread, once start() has returned. The calls block for a few seconds.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "base/runtime/unique_fd.h"
#include "containers/engine/containers.h"
#include "proto/agent_exec.pb.h"
#include "worker/tasks/task_channel.h"

namespace shoal::worker {

class TaskProcess final : public TaskChannel, public std::enable_shared_from_this<TaskProcess> {
 public:
  TaskProcess(Containers& runtime, ContainerPtr container, std::string id)
      : runtime_(runtime), container_(std::move(container)), id_(std::move(id)) {}

  Status start(streams::Exec exec);
  // In place of start(): takes the container's own process, which outlives its client.
  Status attach();
  agent::TaskExecResponse read() override;
  Result<uint32_t> write(const agent::TaskExecRequest::Write& request) override;
  // Lets the process continue without a client.
  void detach() override;
  // Sends SIGHUP to the process group, and SIGKILL if the process does not exit. Its input stays
  // open, so that the process cannot take a truncated input for a complete one.
  std::optional<int32_t> hang_up() override;

 private:
  std::string hangup_marker() const;
  // `pipes` is an ExecResponse or an AttachResponse.
  template <typename Pipes>
  Status open_pipes(const Pipes& pipes);
  void note_exit(int32_t code);
  void stop_relaying();
  // Returns nothing if the process still runs after `time`.
  std::optional<int32_t> wait_for_exit(Duration time);

  Containers& runtime_;
  const ContainerPtr container_;
  const std::string id_;
  std::string shim_id_;  // containerd's ID of the process; empty after attach()
  pid_t pid_ = 0;
  UniqueFd left_;  // This eventfd becomes readable when the client has left.

  std::mutex input_mutex_;  // guards in_
  UniqueFd in_;
  std::mutex output_mutex_;  // guards out_ and err_
  UniqueFd out_;
  UniqueFd err_;
  std::mutex exit_mutex_;  // guards exit_
  std::condition_variable exited_;
  std::optional<int32_t> exit_;
};

}  // namespace shoal::worker
