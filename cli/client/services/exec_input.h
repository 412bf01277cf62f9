// Sends the input of a remote command or of a forwarded connection in Write steps
// (agent_exec.proto). Over SSH, each step takes two round trips, so several are under way at once.
#pragma once

#include <atomic>
#include <functional>

#include "base/runtime/unique_fd.h"
#include "cli/client/client.h"
#include "proto/agent_exec.pb.h"

namespace shoal::cli {

// Waits for the answer to a step, and returns the number of bytes that the daemon has taken.
using AwaitWritten = std::function<Result<uint32_t>()>;

struct ExecInputSteps {
  // Sends a step, and does not wait for its answer.
  std::function<Result<AwaitWritten>(const agent::TaskExecRequest::Write&)> begin;
  bool may_overlap = false;  // Only a manager with a stream puts the steps in order.
};

ExecInputSteps exec_input_steps(const Client& client, const agent::TaskExec& exec);

// Returns true when `in` has ended and the daemon has taken all of it. Returns false if `in` cannot
// be read, or once `ended` is set. It does not close the remote input.
Result<bool> copy_exec_input(const UniqueFd& in, const ExecInputSteps& steps,
                             const std::atomic<bool>& ended);

}  // namespace shoal::cli
