#include "base/runtime/daemon_log.h"

#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <utility>

#include "base/runtime/log.h"
#include "base/runtime/log_writer.h"
#include "base/types/check_output.h"

namespace shoal::log {
namespace {

// A reader that hangs delays an exit by this much.
constexpr std::chrono::seconds kFlushTimeout{2};

// These are set before other threads exist. The writer is never destroyed.
LogWriter* started_writer = nullptr;
pid_t writer_process = 0;
std::array<struct sigaction, NSIG> earlier_actions;

// A forked child has the queue, but not its thread.
LogWriter* own_writer() {
  return started_writer != nullptr && getpid() == writer_process ? started_writer : nullptr;
}

// The earlier action may be a sanitizer's, which needs the original fault. A fault recurs when the
// handler returns, so only a signal that was sent must be sent again.
void flush_on_fatal_signal(int signal, siginfo_t* info, void* /*context*/) {
  const int error = errno;
  flush();
  sigaction(signal, &earlier_actions[static_cast<size_t>(signal)], nullptr);
  if (info->si_code <= 0) (void)raise(signal);
  errno = error;
}

[[noreturn]] void log_uncaught_exception() {
  std::string what = "unknown";
  try {
    if (const auto thrown = std::current_exception()) std::rethrow_exception(thrown);
  } catch (const std::exception& thrown) {
    what = thrown.what();
  } catch (...) {
    what = "an exception of an unknown type";
  }
  error("process", "terminating error={}", what);
  std::abort();
}

}  // namespace

void start_writer() {
  writer_process = getpid();
  started_writer = new LogWriter(STDERR_FILENO, [](uint64_t lines) {
    warn("log", "dropped log lines that could not be written in time lines={} total={}", lines,
         dropped_lines());
  });
  (void)std::atexit(flush);
  set_check_output([](const char* expression, const char* file, int line, const char* message) {
    error("process", "SHOAL_CHECK failed check={} expression={} file={} line={}", message,
          expression, file, line);
  });
  std::set_terminate(log_uncaught_exception);
  struct sigaction action{};
  action.sa_sigaction = flush_on_fatal_signal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  for (const int signal : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL}) {
    sigaction(signal, &action, &earlier_actions[static_cast<size_t>(signal)]);
  }
}

void flush() {
  if (LogWriter* const writer = own_writer()) writer->flush(kFlushTimeout);
}

void write_raw(std::string line) {
  if (LogWriter* const writer = own_writer()) return writer->write(std::move(line));
  (void)std::fwrite(line.data(), 1, line.size(), stderr);
}

uint64_t dropped_lines() { return started_writer == nullptr ? 0 : started_writer->dropped(); }

}  // namespace shoal::log
