// The two formats of a container's log. Pure.
//
// The driver json-file writes Docker's format. The text ends with a newline, unless the line
// continues in the next record:
//
//     {"log":"text\n","stream":"stdout","attrs":{"a":"b"},"time":"2026-01-02T03:04:05.000000006Z"}
//
// As in Docker, a byte that is not UTF-8 becomes \ufffd. The member "bytes" after "stream" then has
// these bytes in hexadecimal, so that `shoal run` and `logs` return the exact output.
//
// All other drivers, and the containers of 0.2.0 and earlier, use the format of Kubernetes'
// container runtimes. "P" in place of "F" means that the line continues:
//
//     2026-01-02T03:04:05.000000006Z stdout F text
#pragma once

#include <map>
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

// The same for Docker's format. The result points into `buffer`.
std::optional<LogLine> parse_json_log_line(std::string_view line, std::string& buffer);

using LogAttributes = std::map<std::string, std::string>;

// Returns `text` as a JSON string, with its quotes.
std::string quote_json(std::string_view text);
// Returns `"KEY":"VALUE"` for each attribute, separated by commas.
std::string json_members(const LogAttributes& attributes);
// Removes a string that quote_json() made from the start of `text`, and appends its value to `to`.
// Each \ufffd stands for the next byte of `invalid`, as long as there is one.
bool take_json_string(std::string_view& text, std::string& to, std::string_view invalid = {});

// Turns the chunks of one output stream into log lines.
class LineSplitter {
 public:
  explicit LineSplitter(bool from_stderr) : from_stderr_(from_stderr) {}
  // Writes Docker's format.
  LineSplitter(bool from_stderr, const LogAttributes& attributes);

  // Appends the lines that `chunk` completes to `to`, and keeps the rest for the next call.
  void append(std::string& to, WallTime now, std::string_view chunk);
  // Appends the last line of the stream if it has no newline.
  void finish(std::string& to, WallTime now);

 private:
  std::string stamp(WallTime now) const;
  void add(std::string& to, std::string_view stamp, bool whole, std::string_view text) const;

  bool from_stderr_;
  std::optional<std::string> json_attributes_;  // the member "attrs" and its comma, if any
  std::string rest_;                            // shorter than kMostLogPart
};

}  // namespace shoal::worker
