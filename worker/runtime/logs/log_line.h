// Lines of a container's log, in the format of Kubernetes' container runtimes:
//
//     2026-01-02T03:04:05.000000006Z stdout F text
//
// "P" in place of "F": the line goes on in the next one. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/types/time.h"

namespace shoal::worker {

// A line is cut into parts of this size.
inline constexpr size_t kMostLogPart = 16U << 10;

struct LogLine {
  WallTime time;
  bool from_stderr = false;
  bool whole = true;
  std::string_view text;  // without its end of line

  friend bool operator==(const LogLine&, const LogLine&) = default;
};

void append_log_line(std::string& to, const LogLine& line);
// `line` without its end of line, which the result points into. Nothing when it is none.
std::optional<LogLine> parse_log_line(std::string_view line);

// Turns the chunks of one output stream into log lines.
class LineSplitter {
 public:
  explicit LineSplitter(bool from_stderr) : from_stderr_(from_stderr) {}

  // Appends the lines that `chunk` completes to `to`, and keeps the rest for the next call.
  void append(std::string& to, WallTime now, std::string_view chunk);
  // Appends the last line of the stream if it has no newline.
  void finish(std::string& to, WallTime now);

 private:
  bool from_stderr_;
  std::string rest_;  // shorter than kMostLogPart
};

}  // namespace shoal::worker
