// TaskChannel is the far end of the steps in agent_exec.proto: a process or a TCP connection.
//
// Thread rule: any thread. The calls block for a few seconds.
#pragma once

#include <optional>

#include "base/types/result.h"
#include "proto/agent_exec.pb.h"

namespace shoal::worker {

class TaskChannel {
 public:
  virtual ~TaskChannel() = default;

  // Returns the output that is ready, or the exit code once all output has been returned.
  virtual agent::TaskExecResponse read() = 0;
  // Returns the number of bytes for which the task had room.
  virtual Result<uint32_t> write(const agent::TaskExecRequest::Write& request) = 0;
  // Waits a short time until the task has received this much input from a stream.
  virtual void await_input(uint64_t /*bytes*/) {}
  // The client leaves on purpose.
  virtual void detach() = 0;
  // The client is lost. The task must not take a truncated input for a complete one.
  virtual std::optional<int32_t> hang_up() = 0;
};

}  // namespace shoal::worker
