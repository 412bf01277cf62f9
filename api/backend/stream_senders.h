// Two ways for a blocking job to send the messages of a stream.
#pragma once

#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>

#include "api/backend/routes.h"

namespace shoal::api {

// Sends progress at the reader's pace, so that a slow reader never holds up the job. The queue is
// bounded by the number of the job's steps, because a newer message replaces an unsent counter.
template <typename Progress>
class ProgressSender : public std::enable_shared_from_this<ProgressSender<Progress>> {
 public:
  explicit ProgressSender(StreamPtr stream) : stream_(std::move(stream)) {}

  void add(const Progress& progress, bool is_counter = false) {
    std::unique_lock lock(mutex_);
    if (std::exchange(ends_with_counter_, is_counter) && !unsent_.empty()) unsent_.pop_back();
    unsent_.push_back(progress);
    if (!writing_) send_next(lock);
  }

  void finish(Status status) {
    std::unique_lock lock(mutex_);
    end_ = std::move(status);
    if (!writing_) send_next(lock);
  }

 private:
  void send_next(std::unique_lock<std::mutex>& lock) {
    writing_ = !unsent_.empty();
    if (!writing_) {
      const std::optional<Status> end = end_;
      lock.unlock();
      if (end) stream_->finish(*end);
      return;
    }
    const Progress progress = std::move(unsent_.front());
    unsent_.pop_front();
    lock.unlock();
    stream_->write(progress, [self = this->shared_from_this()] {
      std::unique_lock again(self->mutex_);
      self->send_next(again);
    });
  }

  const StreamPtr stream_;
  std::mutex mutex_;  // guards the members below
  std::deque<Progress> unsent_;
  bool ends_with_counter_ = false;
  bool writing_ = false;
  std::optional<Status> end_;
};

// Sends one message and blocks until the reader has taken it, or until `stop` is triggered.
inline Status send_and_wait(rpc::Stream& stream, const google::protobuf::Message& message,
                            const std::stop_token& stop) {
  struct Delivery {
    std::mutex mutex;
    std::condition_variable_any changed;
    bool written = false;
  };
  const auto delivery = std::make_shared<Delivery>();
  stream.write(message, [delivery] {
    const std::lock_guard lock(delivery->mutex);
    delivery->written = true;
    delivery->changed.notify_one();
  });
  std::unique_lock lock(delivery->mutex);
  delivery->changed.wait(lock, stop, [&] { return delivery->written; });
  if (!stop.stop_requested()) return ok_status();
  return unavailable("the transfer was cancelled, or shoald is stopping: try again");
}

}  // namespace shoal::api
