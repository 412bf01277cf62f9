#include "base/runtime/log.h"

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>

#include <chrono>
#include <cstdlib>
#include <deque>
#include <mutex>

#include "base/codec/unicode.h"
#include "base/runtime/daemon_log.h"
#include "base/runtime/log_json.h"
#include "base/runtime/log_output.h"
#include "base/types/time.h"

namespace shoal::log {
namespace {

// One long line must not displace all other recent lines.
constexpr size_t kMaxRecentLine = 2048;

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

// The journal takes a line's priority from the prefix "<N>", which it removes.
class JournalPriority : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& line, const std::tm& /*time*/,
              spdlog::memory_buf_t& out) override {
    const std::string_view prefix = line.level >= spdlog::level::err    ? "<3>"
                                    : line.level == spdlog::level::warn ? "<4>"
                                    : line.level == spdlog::level::info ? "<6>"
                                                                        : "<7>";
    out.append(prefix.data(), prefix.data() + prefix.size());
  }
  std::unique_ptr<custom_flag_formatter> clone() const override {
    return std::make_unique<JournalPriority>();
  }
};

class StderrSink final : public spdlog::sinks::base_sink<std::mutex> {
  void sink_it_(const spdlog::details::log_msg& line) override {
    spdlog::memory_buf_t text;
    formatter_->format(line, text);
    write_raw({text.data(), text.size()});
  }
  void flush_() override {}
};

void set_pattern(spdlog::logger& logger, const std::string& pattern) {
  auto formatter = std::make_unique<spdlog::pattern_formatter>();
  formatter->add_flag<JournalPriority>('*');
  formatter->set_pattern((is_stderr_the_journal() ? "%*" : "") + pattern);
  logger.set_formatter(std::move(formatter));
}

// It is never destroyed either.
spdlog::logger& logger() {
  static spdlog::logger* const instance = [] {
    auto* const made = new spdlog::logger("shoal", std::make_shared<StderrSink>());
    set_pattern(*made, "%Y-%m-%dT%H:%M:%S.%e%z %l %v");
    made->set_level(spdlog::level::info);
    return made;
  }();
  return *instance;
}

std::string current_time() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return to_rfc3339({std::chrono::duration_cast<Duration>(since_1970).count()});
}

spdlog::level::level_enum spdlog_level(Level level) {
  switch (level) {
    case Level::kDebug:
      return spdlog::level::debug;
    case Level::kInfo:
      return spdlog::level::info;
    case Level::kWarn:
      return spdlog::level::warn;
    case Level::kError:
      return spdlog::level::err;
  }
  return spdlog::level::err;
}

}  // namespace

// systemd names the stream that it has connected to the journal. A child process inherits the
// variable even if its stderr is redirected.
bool is_stderr_the_journal() {
  const char* const stream = std::getenv("JOURNAL_STREAM");
  struct stat found {};
  return stream != nullptr && fstat(2, &found) == 0 &&
         stream == fmt::format("{}:{}", found.st_dev, found.st_ino);
}

void set_level(Level level) { logger().set_level(spdlog_level(level)); }

bool enabled(Level level) { return logger().should_log(spdlog_level(level)); }

void write(Level level, std::string_view component, std::string_view message) {
  write_formatted(level, component, "{}", fmt::make_format_args(message));
}

void write_formatted(Level level, std::string_view component, fmt::string_view format,
                     fmt::format_args arguments) {
  if (!enabled(level)) return;
  const std::string message = escape_line(fmt::vformat(format, arguments));
  const std::string time = current_time();
  const auto name = spdlog::level::to_string_view(spdlog_level(level));
  remember(
      fmt::format("{} {} {} {}\n", time, name, component, utf8_prefix(message, kMaxRecentLine)));
  if (!json_format) return logger().log(spdlog_level(level), "{} {}", component, message);
  logger().log(spdlog_level(level), "{}",
               json_line(time, {name.data(), name.size()}, component,
                         {format.data(), format.size()}, arguments));
}

void write_audit(fmt::string_view format, fmt::format_args arguments) {
  const std::string line = json_format ? json_line(current_time(), "info", "audit",
                                                   {format.data(), format.size()}, arguments)
                                       : "audit " + escape_line(fmt::vformat(format, arguments));
  logger().sinks().front()->log(
      spdlog::details::log_msg(logger().name(), spdlog::level::info, line));
}

void use_json() {
  json_format = true;
  set_pattern(logger(), "%v");
}

bool uses_json() { return json_format; }

std::string recent_lines() {
  RecentLines& all = recent();
  const std::lock_guard lock(all.mutex);
  std::string out;
  for (const std::string& line : all.lines) out += line;
  return out;
}

}  // namespace shoal::log
