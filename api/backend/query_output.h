// QueryOutput holds a node's answer to a command with `--node`, and gives it to the steps of
// agent_exec.proto as if it were a command's output.
//
// It is either given a whole answer, or opened as a stream of the backend. A stream's next message
// is requested only when a step has taken the last one, so a slow reader makes nothing queue up.
//
// Thread rule: any thread. read() and the write() of input block for a few seconds.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>

#include "base/runtime/unique_fd.h"
#include "proto/rpc/call.h"
#include "worker/tasks/task_channel.h"

namespace shoal::api {

class QueryOutput final : public worker::TaskChannel, public rpc::Stream {
 public:
  explicit QueryOutput(const Result<std::string>& bytes);
  // For a call or a stream that is yet to answer. It keeps the request alive.
  QueryOutput(rpc::MethodId id, std::shared_ptr<const google::protobuf::Message> message);

  // Takes the whole answer.
  void answer(const Result<std::string>& bytes);
  // Returns the path of a pipe from which the call reads the client's input.
  Result<std::string> open_input();
  bool has_input() const { return input_reader_.valid(); }

  // Returns the error with which the answer has ended, if there is one.
  Status status();

  // A failure has the exit code 1, and its message as standard error.
  agent::TaskExecResponse read() override;
  Result<uint32_t> write(const agent::TaskExecRequest::Write& step) override;
  void detach() override { hang_up(); }
  std::optional<int32_t> hang_up() override;

  void write(const google::protobuf::Message& piece, std::function<void()> written) override;
  void finish(const Status& status) override;
  void on_gone(std::function<void()> gone) override;
  bool is_gone() override;

 private:
  const std::shared_ptr<const google::protobuf::Message> request_;
  UniqueFd input_reader_;   // It stays open, so that a write causes no SIGPIPE.
  std::mutex input_mutex_;  // guards input_
  UniqueFd input_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::deque<std::string> chunks_;
  std::function<void()> written_;
  std::function<void()> on_gone_;
  std::optional<Status> end_;
  bool gone_ = false;
};

}  // namespace shoal::api
