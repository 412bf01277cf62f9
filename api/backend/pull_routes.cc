// The route that pulls an image and streams its progress.
#include <deque>
#include <mutex>
#include <optional>
#include <stop_token>

#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "worker/runtime/containers.h"

namespace shoal::api {
namespace {

// Sends progress at the reader's pace, so that a slow reader never holds up the pull. The queue is
// bounded by the number of layers, because a newer byte count replaces an unsent one.
class PullProgressSender : public std::enable_shared_from_this<PullProgressSender> {
 public:
  explicit PullProgressSender(StreamPtr stream) : stream_(std::move(stream)) {}

  void add(const containers::PullProgress& progress) {
    std::unique_lock lock(mutex_);
    if (!unsent_.empty() && unsent_.back().step() == containers::PullProgress::DOWNLOADING) {
      unsent_.pop_back();
    }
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
    const containers::PullProgress progress = std::move(unsent_.front());
    unsent_.pop_front();
    lock.unlock();
    stream_->write(progress, [self = shared_from_this()] {
      std::unique_lock again(self->mutex_);
      self->send_next(again);
    });
  }

  const StreamPtr stream_;
  std::mutex mutex_;  // guards the members below
  std::deque<containers::PullProgress> unsent_;
  bool writing_ = false;
  std::optional<Status> end_;
};

void pull_with_progress(worker::Images& images, const containers::PullImageRequest& request,
                        const StreamPtr& stream) {
  std::stop_source cancel;
  stream->on_gone([cancel]() mutable { cancel.request_stop(); });
  const auto sender = std::make_shared<PullProgressSender>(stream);
  const auto pulled = images.pull(
      request, [&](const containers::PullProgress& progress) { sender->add(progress); },
      cancel.get_token());
  sender->finish(pulled ? ok_status() : Status(pulled.error()));
}

}  // namespace

void add_pull_routes(Routes& routes, worker::Containers& runtime) {
  routes.add_stream(rpc::kStreamPullImage,
                    [&runtime](const auto& request, const StreamPtr& stream) {
                      // The request lives as long as the stream.
                      const auto job = [&runtime, &request, stream] {
                        pull_with_progress(runtime.images(), request, stream);
                      };
                      if (!runtime.crew().post(job)) stream->finish(stopping_error());
                    });
}

}  // namespace shoal::api
