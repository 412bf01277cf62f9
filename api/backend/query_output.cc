#include "api/backend/query_output.h"

#include <utility>

#include "model/task_exec_limits.h"

namespace shoal::api {

QueryOutput::QueryOutput(const Result<std::string>& answer)
    : end_(answer ? ok_status() : Status(answer.error())) {
  for (size_t at = 0; answer && at < answer->size(); at += manager::kTaskExecChunk) {
    chunks_.push_back(answer->substr(at, manager::kTaskExecChunk));
  }
}

QueryOutput::QueryOutput(containers::LogsRequest logs) : logs_(std::move(logs)) {
  method = rpc::kLogs.id;
  request = &logs_;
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
    if (!end_->ok()) response.set_stderr(end_->error().message);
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
