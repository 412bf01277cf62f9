#include "base/runtime/log.h"

#include <sys/stat.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <mutex>
#include <utility>

#include "base/codec/unicode.h"
#include "base/runtime/daemon_log.h"
#include "base/runtime/log_json.h"
#include "base/runtime/log_output.h"
#include "base/types/time.h"

namespace shoal::log {
namespace {

// One long line must not displace all other recent lines.
constexpr size_t kMaxRecentLine = 2048;

constexpr std::array<std::string_view, 4> kLevelNames = {"debug", "info", "warning", "error"};
// The journal takes a line's priority from this prefix, which it removes.
constexpr std::array<std::string_view, 4> kJournalPriorities = {"<7>", "<6>", "<4>", "<3>"};

std::atomic<Level> lowest_level = Level::kInfo;
bool json_format = false;

struct RecentLines {
  std::mutex mutex;  // guards the members below
  std::deque<std::string> lines;
  size_t bytes = 0;
};

// It is never destroyed, because a thread may log while the process exits.
RecentLines& recent() {
  static auto* const instance = new RecentLines;
  return *instance;
}

void remember(std::string line) {
  RecentLines& all = recent();
  const std::lock_guard lock(all.mutex);
  all.bytes += line.size();
  all.lines.push_back(std::move(line));
  for (; all.bytes > kMaxRecentBytes; all.lines.pop_front()) all.bytes -= all.lines.front().size();
}

WallTime wall_time() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return {std::chrono::duration_cast<Duration>(since_1970).count()};
}

// Returns a time such as "2026-03-01T14:05:09.042+01:00".
std::string local_time_text(WallTime time) {
  const std::time_t seconds = time.nanoseconds / 1'000'000'000;
  std::tm parts{};
  localtime_r(&seconds, &parts);
  const long offset_minutes = std::abs(parts.tm_gmtoff) / 60;
  return format("{}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}{}{:02}:{:02}", parts.tm_year + 1900,
                parts.tm_mon + 1, parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec,
                time.nanoseconds / 1'000'000 % 1000, parts.tm_gmtoff < 0 ? '-' : '+',
                offset_minutes / 60, offset_minutes % 60);
}

// `message` is the formatted pattern. A JSON line takes its fields from the pattern instead.
void write_line(WallTime time, Level level, std::string_view component, std::string_view message,
                std::string_view pattern, std::format_args arguments) {
  static const bool to_journal = is_stderr_the_journal();
  const std::string_view priority = to_journal ? kJournalPriorities[std::to_underlying(level)] : "";
  const std::string_view name = kLevelNames[std::to_underlying(level)];
  if (json_format) {
    write_raw(format("{}{}\n", priority,
                     json_line(to_rfc3339(time), name, component, pattern, arguments)));
  } else {
    write_raw(format("{}{} {} {} {}\n", priority, local_time_text(time), name, component, message));
  }
}

}  // namespace

// systemd names the stream that it has connected to the journal. A child process inherits the
// variable even if its stderr is redirected.
bool is_stderr_the_journal() {
  const char* const stream = std::getenv("JOURNAL_STREAM");
  struct stat found{};
  return stream != nullptr && fstat(2, &found) == 0 &&
         stream == format("{}:{}", found.st_dev, found.st_ino);
}

void set_level(Level level) { lowest_level = level; }

bool enabled(Level level) { return level >= lowest_level; }

void write(Level level, std::string_view component, std::string_view message) {
  write_formatted(level, component, "{}", std::make_format_args(message));
}

void write_formatted(Level level, std::string_view component, std::string_view pattern,
                     std::format_args arguments) {
  if (!enabled(level)) return;
  const std::string message = escape_line(format_arguments(pattern, arguments));
  const WallTime time = wall_time();
  remember(format("{} {} {} {}\n", to_rfc3339(time), kLevelNames[std::to_underlying(level)],
                  component, utf8_prefix(message, kMaxRecentLine)));
  write_line(time, level, component, message, pattern, arguments);
}

void write_audit(std::string_view pattern, std::format_args arguments) {
  const std::string message = escape_line(format_arguments(pattern, arguments));
  write_line(wall_time(), Level::kInfo, "audit", message, pattern, arguments);
}

void use_json() { json_format = true; }

bool uses_json() { return json_format; }

std::string recent_lines() {
  RecentLines& all = recent();
  const std::lock_guard lock(all.mutex);
  std::string out;
  for (const std::string& line : all.lines) out += line;
  return out;
}

}  // namespace shoal::log
