// LogWriter writes lines to a descriptor on a thread of its own, so that a reader that hangs, such
// as journald on a stalled disk, holds up nothing else. When the queue is full, the oldest lines
// are dropped and counted, because the last lines before an exit matter most.
//
// Thread rule: any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

namespace shoal::log {

// This is about eight thousand lines.
inline constexpr size_t kMaxQueuedLogBytes = 1U << 20;

class LogWriter {
 public:
  // It is called on the writer's thread once a write succeeds after a loss, and may call write().
  using OnLoss = std::function<void(uint64_t lines)>;

  LogWriter(int descriptor, OnLoss on_loss);
  // Waits for the queued lines without a deadline. A daemon therefore never destroys its writer.
  ~LogWriter();
  LogWriter(const LogWriter&) = delete;
  LogWriter& operator=(const LogWriter&) = delete;

  // `line` includes its newline.
  void write(std::string line);
  // Waits for the queued lines before the process ends, and returns false if `timeout` passes
  // first. After half of it, the writer skips to the last lines. Safe in a signal handler.
  bool flush(std::chrono::milliseconds timeout);
  // Counts the lines that did not fit the queue or that the descriptor refused.
  uint64_t dropped() const { return dropped_; }

 private:
  void run();
  void drop_oldest(size_t max_bytes);

  const int descriptor_;
  const OnLoss on_loss_;
  std::atomic<uint64_t> dropped_ = 0;
  std::atomic<bool> idle_ = true;
  std::atomic<bool> hurry_ = false;

  std::mutex mutex_;  // guards the three members below, and is never held during a write
  std::deque<std::string> lines_;
  size_t bytes_ = 0;
  bool stopping_ = false;
  std::condition_variable wake_;
  std::thread thread_;
};

}  // namespace shoal::log
