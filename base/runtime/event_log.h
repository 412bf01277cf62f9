// EventLog retains the most recent events (events.h) for replay and for live readers.
//
// Events are numbered without gaps. A reader holds only the number of its next event, so it costs
// no memory however slow it is, and it can tell when it has missed an event.
//
// Thread rule: any thread.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <vector>

#include "base/runtime/events.h"
#include "base/types/time.h"

namespace shoal::events {

struct Record {
  std::string type;
  std::string action;
  std::string id;
  Attributes attributes;
  Scope scope = Scope::kLocal;
  WallTime time;
};

// Returns the approximate memory that the record occupies.
size_t bytes_of(const Record& record);

WallTime now();

class EventLog {
 public:
  // Starting a few hundred containers at once fits, and the idle daemon stays small.
  static constexpr size_t kMaxEvents = 4096;
  static constexpr size_t kMaxBytes = 4U << 20;

  struct Slice {
    uint64_t first = 0;  // the number of records[0]
    uint64_t end = 0;    // the number that the next appended event gets
    std::vector<std::shared_ptr<const Record>> records;
  };

  // Sets the record's time, and drops the oldest events beyond the limits.
  void append(Record record);
  // Returns events from the number `from` on, or from the oldest retained one if that is later. It
  // stops after the event that reaches `max_bytes`.
  Slice read(uint64_t from, size_t max_bytes) const;

  // Blocks until append() or wake() has been called since the last wait(), or `timeout` has passed.
  // Only one thread may wait.
  void wait(Duration timeout);
  void wake();

 private:
  mutable std::mutex mutex_;  // guards all below
  std::condition_variable woken_;
  std::deque<std::shared_ptr<const Record>> records_;
  uint64_t first_ = 0;
  size_t bytes_ = 0;
  bool is_woken_ = false;
};

// Returns the log that emit() appends to.
EventLog& process_log();

}  // namespace shoal::events
