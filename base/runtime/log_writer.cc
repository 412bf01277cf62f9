#include "base/runtime/log_writer.h"

#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <string_view>
#include <utility>

namespace shoal::log {
namespace {

// A slow reader gets this much of the end of the log when the process exits.
constexpr size_t kLastWordsBytes = 4U << 10;
// A reader that never catches up learns of its losses this often.
constexpr std::chrono::seconds kLossReportInterval{10};

bool write_whole_line(int descriptor, std::string_view line) {
  while (!line.empty()) {
    const ssize_t written = ::write(descriptor, line.data(), line.size());
    if (written > 0) {
      line.remove_prefix(static_cast<size_t>(written));
    } else if (written < 0 && errno == EAGAIN) {
      // Another process that shares the descriptor has made it non-blocking.
      pollfd writable{descriptor, POLLOUT, 0};
      poll(&writable, 1, -1);
    } else if (written == 0 || errno != EINTR) {
      return false;
    }
  }
  return true;
}

}  // namespace

LogWriter::LogWriter(int descriptor, OnLoss on_loss)
    : descriptor_(descriptor), on_loss_(std::move(on_loss)) {
  // The thread must not take a signal that the process waits for elsewhere.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  thread_ = std::thread([this] { run(); });
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  pthread_setname_np(thread_.native_handle(), "shoal-logger");
}

LogWriter::~LogWriter() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

void LogWriter::write(std::string line) {
  {
    const std::lock_guard lock(mutex_);
    bytes_ += line.size();
    lines_.push_back(std::move(line));
    drop_oldest(kMaxQueuedLogBytes);
    idle_ = false;
  }
  wake_.notify_one();
}

// The newest line always stays.
void LogWriter::drop_oldest(size_t max_bytes) {
  for (; bytes_ > max_bytes && lines_.size() > 1; lines_.pop_front()) {
    bytes_ -= lines_.front().size();
    ++dropped_;
  }
}

bool LogWriter::flush(std::chrono::milliseconds timeout) {
  const auto start = std::chrono::steady_clock::now();
  while (!idle_) {
    const auto waited = std::chrono::steady_clock::now() - start;
    if (waited >= timeout) return false;
    if (waited >= timeout / 2) hurry_ = true;
    poll(nullptr, 0, 1);
  }
  return true;
}

void LogWriter::run() {
  uint64_t reported = 0;
  std::chrono::steady_clock::time_point next_report;
  std::unique_lock lock(mutex_);
  while (true) {
    idle_ = lines_.empty();
    wake_.wait(lock, [this] { return stopping_ || !lines_.empty(); });
    if (lines_.empty()) return;
    if (hurry_.exchange(false)) drop_oldest(kLastWordsBytes);
    const std::string line = std::move(lines_.front());
    lines_.pop_front();
    bytes_ -= line.size();
    lock.unlock();
    const bool written = write_whole_line(descriptor_, line);
    lock.lock();
    if (!written) ++dropped_;
    if (!written || dropped_ == reported) continue;
    const auto now = std::chrono::steady_clock::now();
    if (!lines_.empty() && now < next_report) continue;
    next_report = now + kLossReportInterval;
    const uint64_t lost = dropped_ - reported;
    reported += lost;
    lock.unlock();
    on_loss_(lost);
    lock.lock();
  }
}

}  // namespace shoal::log
