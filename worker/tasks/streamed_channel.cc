#include "worker/tasks/streamed_channel.h"

#include "model/task_exec_limits.h"

namespace shoal::worker {

void StreamedChannel::start(const NodeId& client_node, const std::string& exec_id) {
  ports_.threads.post([this, self = shared_from_this(), client_node, exec_id] {
    const Result<NodeStreamPtr> opened = ports_.streams.connect(
        client_node, exec_id, manager::kTaskExecStreamTimeout, end_.get_token());
    if (!opened) return end();
    {
      const std::lock_guard lock(mutex_);
      stream_ = *opened;
    }
    if (has_ended()) return end();
    ports_.threads.post([this, self, stream = *opened] {
      if (!copy_input(*stream)) end();
    });
    if (!copy_output(**opened)) end();
  });
}

void StreamedChannel::end() {
  end_.request_stop();
  const std::lock_guard lock(mutex_);
  if (stream_) stream_->close();
  changed_.notify_all();
}

// The stream stays open after the exit code, until the manager has received that and sends Stop.
Status StreamedChannel::copy_output(NodeStream& stream) {
  while (!has_ended()) {
    const agent::TaskExecResponse chunk = task_->read();
    if (const std::lock_guard lock(mutex_); chunk.has_exit_code()) exit_code_ = chunk.exit_code();
    // An empty chunk shows that the stream still works.
    SHOAL_TRY(stream.send(chunk.SerializeAsString(), std::nullopt));
    if (chunk.has_exit_code()) break;
  }
  return ok_status();
}

Status StreamedChannel::copy_input(NodeStream& stream) {
  agent::TaskExecRequest::Write chunk;
  while (!has_ended()) {
    if (chunk.input().empty()) {
      const std::string bytes = SHOAL_TRY(stream.receive(std::nullopt));
      if (!chunk.ParseFromString(bytes)) return data_loss("the input is malformed");
    }
    const Result<uint32_t> written = task_->write(chunk);
    // The task takes no more input, but its last output may still be under way.
    if (!written && written.error().code == ErrorClass::kNotFound) break;
    if (!written) return written.error();
    chunk.mutable_input()->erase(0, *written);
    const std::lock_guard lock(mutex_);
    input_bytes_ += *written;
    changed_.notify_all();
  }
  return ok_status();
}

agent::TaskExecResponse StreamedChannel::read() {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, manager::kTaskExecWait, [this] { return has_left_; });
  return {};
}

void StreamedChannel::await_input(uint64_t bytes) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, manager::kTaskExecWait,
                    [&] { return input_bytes_ >= bytes || has_ended(); });
}

std::optional<int32_t> StreamedChannel::leave() {
  end();
  const std::lock_guard lock(mutex_);
  has_left_ = true;
  changed_.notify_all();
  return exit_code_;
}

void StreamedChannel::detach() {
  leave();
  task_->detach();
}

std::optional<int32_t> StreamedChannel::hang_up() {
  const std::optional<int32_t> code = leave();
  return code ? code : task_->hang_up();
}

}  // namespace shoal::worker
