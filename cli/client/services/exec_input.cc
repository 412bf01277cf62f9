#include "cli/client/services/exec_input.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <memory>

#include "model/task_exec_limits.h"

namespace shoal::cli {
namespace {

constexpr size_t kMaxInputWindow = 16;
// Each step takes a descriptor here and a thread in the daemon. With this many under way in the
// whole program, no input has more than one.
constexpr size_t kMaxOverlappingInput = 32;
// A slower answer means that the link or the task is the limit, and further steps would time out.
constexpr Duration kSlowInputStep = std::chrono::seconds(1);
// The time that a busy writer gets to refill its pipe or socket.
constexpr int kInputRefillMs = 2;
// A shorter read is taken for a whole message, and is sent at once.
constexpr size_t kBulkInputBytes = 16U << 10;

std::atomic<size_t> input_steps_under_way = 0;

struct InputStep {
  InputStep() { ++input_steps_under_way; }
  ~InputStep() { --input_steps_under_way; }
  InputStep(const InputStep&) = delete;
  InputStep& operator=(const InputStep&) = delete;

  Status begin(const ExecInputSteps& steps) {
    begun = std::chrono::steady_clock::now();
    await_written = SHOAL_TRY(steps.begin(write));
    return ok_status();
  }

  agent::TaskExecRequest::Write write;
  AwaitWritten await_written;
  std::chrono::steady_clock::time_point begun;
};

bool has_more_input(const UniqueFd& in) {
  pollfd state{in.get(), POLLIN, 0};
  return poll(&state, 1, kInputRefillMs) > 0;
}

// Returns the result of the last read(), which may follow some data.
ssize_t read_input_chunk(const UniqueFd& in, std::string& chunk) {
  chunk.resize(manager::kTaskExecChunk);
  size_t size = 0;
  ssize_t got = 0;
  do {
    got = ::read(in.get(), chunk.data() + size, chunk.size() - size);
    if (got > 0) size += static_cast<size_t>(got);
  } while (got > 0 && size >= kBulkInputBytes && size < chunk.size() && has_more_input(in));
  chunk.resize(size);
  return got;
}

}  // namespace

ExecInputSteps exec_input_steps(const Client& client, const agent::TaskExec& exec) {
  const auto begin = [client,
                      exec](const agent::TaskExecRequest::Write& write) -> Result<AwaitWritten> {
    agent::TaskExecRequest request;
    *request.mutable_exec() = exec;
    *request.mutable_write() = write;
    const auto least =
        static_cast<uint32_t>(manager::kTaskExecStepTimeout / std::chrono::seconds(1));
    const uint32_t seconds = std::max(client.timeout_seconds(), least);
    Call opened = SHOAL_TRY(Call::open(client.socket(), kExecInTask.name, seconds));
    opened.send(request);
    opened.end();
    return AwaitWritten([call = std::make_shared<Call>(std::move(opened))]() -> Result<uint32_t> {
      agent::TaskExecResponse response;
      Result<bool> more = true;
      while (more && *more) more = call->receive(response);
      if (!more) return more.error();
      return response.written();
    });
  };
  return {begin, exec.streamed()};
}

Result<bool> copy_exec_input(const UniqueFd& in, const ExecInputSteps& steps,
                             const std::atomic<bool>& ended) {
  std::deque<InputStep> sent;
  size_t window = 1;
  uint64_t offset = 0;
  ssize_t last_read = 1;
  while (!ended && (last_read > 0 || !sent.empty())) {
    const bool has_room =
        last_read > 0 && sent.size() < window && input_steps_under_way < kMaxOverlappingInput;
    if (sent.empty() || (has_room && has_more_input(in))) {
      std::string chunk;
      last_read = read_input_chunk(in, chunk);
      if (chunk.empty() || ended) continue;
      InputStep& step = sent.emplace_back();
      step.write.set_offset(offset);
      offset += chunk.size();
      step.write.set_input(std::move(chunk));
      SHOAL_TRY(step.begin(steps));
      continue;
    }
    InputStep& oldest = sent.front();
    const uint32_t written = SHOAL_TRY(oldest.await_written());
    const bool was_quick = std::chrono::steady_clock::now() - oldest.begun < kSlowInputStep;
    window = steps.may_overlap && was_quick ? std::min(window + 1, kMaxInputWindow) : 1;
    oldest.write.mutable_input()->erase(0, written);
    oldest.write.set_offset(oldest.write.offset() + written);
    if (oldest.write.input().empty()) {
      sent.pop_front();
    } else {
      SHOAL_TRY(oldest.begin(steps));
    }
  }
  return last_read == 0 && !ended;
}

}  // namespace shoal::cli
