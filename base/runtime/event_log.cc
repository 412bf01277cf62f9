#include "base/runtime/event_log.h"

#include <algorithm>
#include <utility>

namespace shoal::events {

size_t bytes_of(const Record& record) {
  constexpr size_t kMapNodeBytes = 112;
  size_t bytes = sizeof record + record.action.size() + record.id.size();
  for (const auto& [key, value] : record.attributes) {
    bytes += kMapNodeBytes + key.size() + value.size();
  }
  return bytes;
}

WallTime now() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return {std::chrono::duration_cast<Duration>(since_1970).count()};
}

void EventLog::append(Record record) {
  const size_t bytes = bytes_of(record);
  const auto shared = std::make_shared<Record>(std::move(record));
  {
    const std::lock_guard lock(mutex_);
    // Under the lock, so that a read after the time T finds every event up to T.
    shared->time = now();
    while (!records_.empty() && (records_.size() >= kMaxEvents || bytes_ + bytes > kMaxBytes)) {
      bytes_ -= bytes_of(*records_.front());
      records_.pop_front();
      ++first_;
    }
    records_.push_back(shared);
    bytes_ += bytes;
    is_woken_ = true;
  }
  woken_.notify_one();
}

EventLog::Slice EventLog::read(uint64_t from, size_t max_bytes) const {
  const std::lock_guard lock(mutex_);
  Slice slice{std::max(from, first_), first_ + records_.size(), {}};
  size_t bytes = 0;
  for (uint64_t number = slice.first; number < slice.end && bytes < max_bytes; ++number) {
    slice.records.push_back(records_[number - first_]);
    bytes += bytes_of(*slice.records.back());
  }
  return slice;
}

void EventLog::wait(Duration timeout) {
  std::unique_lock lock(mutex_);
  woken_.wait_for(lock, timeout, [this] { return is_woken_; });
  is_woken_ = false;
}

void EventLog::wake() {
  {
    const std::lock_guard lock(mutex_);
    is_woken_ = true;
  }
  woken_.notify_one();
}

// It is never destroyed, because a thread may emit after the static objects are gone.
EventLog& process_log() {
  static auto* const instance = new EventLog;
  return *instance;
}

void emit(std::string type, std::string action, std::string id, Attributes attributes,
          Scope scope) {
  process_log().append(
      {std::move(type), std::move(action), std::move(id), std::move(attributes), scope, {}});
}

}  // namespace shoal::events
