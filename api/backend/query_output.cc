#include "api/backend/query_output.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/codec/reason_codec.h"
#include "base/types/format.h"
#include "model/task_exec_limits.h"

namespace shoal::api {

QueryOutput::QueryOutput(const Result<std::string>& bytes) { answer(bytes); }

QueryOutput::QueryOutput(rpc::MethodId id, std::shared_ptr<const google::protobuf::Message> message)
    : request_(std::move(message)) {
  method = id;
  request = request_.get();
}

void QueryOutput::answer(const Result<std::string>& bytes) {
  const std::lock_guard lock(mutex_);
  for (size_t at = 0; bytes && at < bytes->size(); at += manager::kTaskExecChunk) {
    chunks_.push_back(bytes->substr(at, manager::kTaskExecChunk));
  }
  end_ = bytes ? ok_status() : Status(bytes.error());
  changed_.notify_all();
}

Result<std::string> QueryOutput::open_input() {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) {
    return resource_exhausted(format("cannot create a pipe: {}", std::strerror(errno)));
  }
  input_reader_ = UniqueFd(ends[0]);
  input_ = UniqueFd(ends[1]);
  fcntl(ends[1], F_SETPIPE_SZ, static_cast<int>(manager::kTaskExecChunk));
  return format("/proc/self/fd/{}", ends[0]);
}

Result<uint32_t> QueryOutput::write(const agent::TaskExecRequest::Write& step) {
  if (step.input().empty() && !step.close_input()) return 0U;
  const std::lock_guard writing(input_mutex_);
  if (const std::lock_guard lock(mutex_); end_.has_value() || !input_.valid()) {
    return not_found("the call takes no more input");
  }
  if (step.close_input()) {
    input_ = UniqueFd();
    return 0U;
  }
  pollfd room{input_.get(), POLLOUT, 0};
  poll(&room, 1, static_cast<int>(manager::kTaskExecWait / std::chrono::milliseconds(1)));
  const ssize_t size = ::write(input_.get(), step.input().data(), step.input().size());
  return size > 0 ? static_cast<uint32_t>(size) : 0U;
}

Status QueryOutput::status() {
  const std::lock_guard lock(mutex_);
  return end_.value_or(ok_status());
}

agent::TaskExecResponse QueryOutput::read() {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, manager::kTaskExecWait,
                    [this] { return !chunks_.empty() || end_.has_value() || gone_; });
  agent::TaskExecResponse response;
  if (!chunks_.empty()) {
    response.set_stdout(std::move(chunks_.front()));
    chunks_.pop_front();
  }
  if (chunks_.empty() && end_.has_value()) {
    response.set_exit_code(end_->ok() ? 0 : 1);
    if (!end_->ok()) {
      response.set_stderr(end_->error().message);
      response.set_error_class(static_cast<uint32_t>(end_->error().code));
      response.set_error_reason(encode_reason(end_->error()));
    }
  }
  const auto written = std::exchange(written_, nullptr);
  lock.unlock();
  if (written) written();
  return response;
}

std::optional<int32_t> QueryOutput::hang_up() {
  std::unique_lock lock(mutex_);
  gone_ = true;
  changed_.notify_all();
  // The callbacks own the sender, which owns this object.
  const auto written = std::exchange(written_, nullptr);
  const auto gone = std::exchange(on_gone_, nullptr);
  lock.unlock();
  if (gone) gone();
  const std::lock_guard writing(input_mutex_);
  input_ = UniqueFd();
  return std::nullopt;
}

void QueryOutput::write(const google::protobuf::Message& piece, std::function<void()> written) {
  const std::lock_guard lock(mutex_);
  if (gone_) return;
  chunks_.push_back(piece.SerializeAsString());
  written_ = std::move(written);
  changed_.notify_all();
}

void QueryOutput::finish(const Status& status) {
  const std::lock_guard lock(mutex_);
  end_ = status;
  changed_.notify_all();
}

void QueryOutput::on_gone(std::function<void()> gone) {
  std::unique_lock lock(mutex_);
  if (!gone_) return on_gone_.swap(gone);
  lock.unlock();
  gone();
}

bool QueryOutput::is_gone() {
  const std::lock_guard lock(mutex_);
  return gone_;
}

}  // namespace shoal::api
