#include "manager/dispatcher/session_stream.h"

#include <grpcpp/impl/codegen/proto_utils.h>

namespace shoal::manager {

void SessionStream::read() {
  const std::lock_guard lock(mutex_);
  if (!done_ && !finished_) start_read(incoming_);
}

std::optional<Instant> SessionStream::take_heard() {
  const std::lock_guard lock(mutex_);
  return std::exchange(heard_, std::nullopt);
}

void SessionStream::write(std::vector<grpc::ByteBuffer> batch) {
  const std::lock_guard lock(mutex_);
  if (done_ || finished_ || status_) return;
  for (auto& message : batch) queue_.push_back(std::move(message));
  write_next_locked();
}

bool SessionStream::write_when_idle(const dispatch::ManagerMessage& message) {
  const grpc::Slice bytes(message.SerializeAsString());
  const std::lock_guard lock(mutex_);
  if (done_ || finished_ || status_ || idle_queue_.size() >= kMaxIdleMessages) return false;
  idle_queue_.emplace_back(&bytes, 1);
  write_next_locked();
  return true;
}

void SessionStream::write_next_locked() {
  if (writing_ != Writing::kNothing || (queue_.empty() && idle_queue_.empty())) return;
  writing_ = queue_.empty() ? Writing::kIdleMessage : Writing::kBatch;
  start_write(queue_.empty() ? idle_queue_.front() : queue_.front());
}

void SessionStream::finish(grpc::Status status, const std::string& leader, bool stuck) {
  const std::lock_guard lock(mutex_);
  if (done_ || finished_ || status_) return;
  if (!leader.empty()) name_leader(leader);
  if (stuck) cancel();
  finish_locked(std::move(status));
}

// gRPC takes no Finish while a write is under way.
void SessionStream::finish_locked(grpc::Status status) {
  if (finished_) return;
  if (!status_) status_ = std::move(status);
  if (writing_ != Writing::kNothing) return;
  finished_ = true;
  send_status(*status_);
}

void SessionStream::on_read(bool ok) {
  grpc::Status over = grpc::Status::OK;
  if (ok) {
    dispatch::WorkerMessage message;
    over = grpc::SerializationTraits<dispatch::WorkerMessage>::Deserialize(&incoming_, &message);
    const bool quiet = !reports_quiet_ && message.heartbeat().quiet();
    if (over.ok() && !quiet) return events_.message(message);
    if (over.ok()) {
      const std::lock_guard lock(mutex_);
      heard_ = clock_.now();
      if (!done_ && !finished_) start_read(incoming_);
      return;
    }
  }
  const std::lock_guard lock(mutex_);
  finish_locked(over);
}

void SessionStream::on_written(bool ok) {
  bool written = false;
  {
    const std::lock_guard lock(mutex_);
    const bool of_batch = std::exchange(writing_, Writing::kNothing) == Writing::kBatch;
    (of_batch ? queue_ : idle_queue_).pop_front();
    if (!ok || status_) {
      queue_.clear();
      idle_queue_.clear();
      finish_locked(
          grpc::Status(grpc::StatusCode::UNAVAILABLE, "the session stream was interrupted"));
    } else {
      written = of_batch && queue_.empty();
      write_next_locked();
    }
  }
  if (written) events_.written();
}

void SessionStream::on_cancel() {
  const std::lock_guard lock(mutex_);
  finish_locked(grpc::Status(grpc::StatusCode::CANCELLED, "the worker disconnected"));
}

void SessionStream::on_done() {
  {
    const std::lock_guard lock(mutex_);
    done_ = true;
  }
  events_.over();
}

}  // namespace shoal::manager
