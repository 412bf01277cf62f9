#include "api/backend/event_streams.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <vector>

#include "api/backend/event_filter.h"
#include "api/backend/parts.h"
#include "base/runtime/thread_start.h"
#include "proto/events.pb.h"

namespace shoal::api {
namespace {

constexpr size_t kEventBatchBytes = 256U << 10;
// The wall clock may jump while a reader waits for its `until`.
constexpr Duration kUntilCheck = std::chrono::seconds(1);
constexpr Duration kIdleWait = std::chrono::hours(1);

void add_event(const events::Record& record, events::EventBatch& batch) {
  events::Event& event = *batch.add_events();
  event.set_type(record.type);
  event.set_action(record.action);
  event.set_id(record.id);
  event.mutable_attributes()->insert(record.attributes.begin(), record.attributes.end());
  event.set_scope(scope_name(record.scope));
  event.set_time(record.time.nanoseconds);
}

}  // namespace

// After the constructor, only the streams' thread calls its methods.
class EventStreams::Reader : public std::enable_shared_from_this<Reader> {
 public:
  Reader(events::EventLog& log, const events::WatchRequest& request, StreamPtr stream,
         Predicate<events::Record> matches)
      : log_(log),
        stream_(std::move(stream)),
        matches_(std::move(matches)),
        since_{request.since()},
        until_{request.has_until() ? request.until() : INT64_MAX},
        first_live_(log.read(0, 0).end),
        next_(request.has_since() || request.has_until() ? 0 : first_live_) {}

  // Sends what is due. Returns the time until the next step at the latest, or nothing at the end.
  std::optional<Duration> step() {
    if (stream_->is_gone()) return std::nullopt;
    if (writing_) return kIdleWait;
    const WallTime now = events::now();
    const events::EventLog::Slice slice = log_.read(next_, kEventBatchBytes);
    // A replay starts with the oldest event that is still retained.
    if (slice.first > (started_ ? next_ : first_live_)) {
      return finish(resource_exhausted(
          "the event stream was closed because its reader fell behind and missed events: read "
          "faster or use filters, and reconnect with the time of the last event as `since`"));
    }
    events::EventBatch batch;
    bool passed_until = false;
    next_ = slice.first;
    for (const auto& record : slice.records) {
      const bool too_old = next_++ < first_live_ && record->time < since_;
      if (record->time > until_) {
        passed_until = true;
      } else if (!too_old && matches_(*record)) {
        add_event(*record, batch);
      }
    }
    if (!std::exchange(started_, true) || !batch.events().empty()) return send(batch);
    const bool has_more = next_ < slice.end;
    if (now > until_ && (passed_until || !has_more)) return finish(ok_status());
    if (has_more) return Duration::zero();
    return until_.nanoseconds == INT64_MAX ? kIdleWait : std::min(until_ - now, kUntilCheck);
  }

  std::optional<Duration> finish(const Status& status) {
    stream_->finish(status);
    return std::nullopt;
  }

 private:
  Duration send(const events::EventBatch& batch) {
    writing_ = true;
    stream_->write(batch, [&log = log_, weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->writing_ = false;
      log.wake();
    });
    return kIdleWait;
  }

  events::EventLog& log_;
  const StreamPtr stream_;
  const Predicate<events::Record> matches_;
  const WallTime since_;
  const WallTime until_;
  const uint64_t first_live_;  // the number of the first event after the subscription
  uint64_t next_;
  bool started_ = false;
  std::atomic<bool> writing_{false};
};

void EventStreams::open(const events::WatchRequest& request, const StreamPtr& stream) {
  if (const Status admitted = admit(request, stream); !admitted) return stream->finish(admitted);
  stream->on_gone([&log = log_] { log.wake(); });
  log_.wake();
}

Status EventStreams::admit(const events::WatchRequest& request, const StreamPtr& stream) {
  if (request.has_since() && request.has_until() && request.since() > request.until()) {
    return invalid_argument("`since` time (" + to_rfc3339({request.since()}) +
                            ") cannot be after `until` time (" + to_rfc3339({request.until()}) +
                            ")");
  }
  Predicate<events::Record> matches = SHOAL_TRY(event_filter(request.filters()));
  const std::lock_guard lock(mutex_);
  if (closed_) return stopping_error();
  if (readers_.size() >= kMaxReaders) {
    return resource_exhausted("this daemon has reached the limit of " +
                              std::to_string(kMaxReaders) + " event streams: close some of them");
  }
  const auto start = [this] {
    thread_ = std::jthread([this](const std::stop_token& destroyed) { run(destroyed); });
  };
  if (!thread_.joinable() && !try_start_thread(start)) return thread_refused();
  readers_.push_back(std::make_shared<Reader>(log_, request, stream, std::move(matches)));
  return ok_status();
}

void EventStreams::run(const std::stop_token& destroyed) {
  const auto wake = [this] { log_.wake(); };
  const std::stop_callback on_destroyed(destroyed, wake);
  const std::stop_callback on_stopping(stopping_, wake);
  while (true) {
    const bool closed = destroyed.stop_requested() || stopping_.stop_requested();
    std::unique_lock lock(mutex_);
    closed_ = closed;
    const std::vector<std::shared_ptr<Reader>> readers(readers_.begin(), readers_.end());
    lock.unlock();
    Duration timeout = kIdleWait;
    for (const auto& reader : readers) {
      if (const auto next = closed ? reader->finish(stopping_error()) : reader->step()) {
        timeout = std::min(timeout, *next);
        continue;
      }
      const std::lock_guard removing(mutex_);
      readers_.remove(reader);
    }
    if (closed) return;
    log_.wait(timeout);
  }
}

void add_event_routes(Routes& routes, std::stop_token stopping) {
  const auto streams = std::make_shared<EventStreams>(events::process_log(), std::move(stopping));
  routes.add_stream(rpc::kWatchEvents, [streams](const auto& request, const StreamPtr& stream) {
    streams->open(request, stream);
  });
}

}  // namespace shoal::api
