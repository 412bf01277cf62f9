#include "worker/runtime/logs/log_line.h"

#include <charconv>

namespace shoal::worker {
namespace {

constexpr std::string_view kForm = "0000-00-00T00:00:00.000000000Z";

std::optional<WallTime> parse_time(std::string_view text) {
  for (size_t i = 0; i < kForm.size(); ++i) {
    const bool digit = text[i] >= '0' && text[i] <= '9';
    if (kForm[i] == '0' ? !digit : text[i] != kForm[i]) return std::nullopt;
  }
  const auto number = [&](size_t at, size_t size) {
    int out = 0;
    std::from_chars(text.data() + at, text.data() + at + size, out);
    return out;
  };
  const std::chrono::year_month_day day{std::chrono::year(number(0, 4)),
                                        std::chrono::month(static_cast<unsigned>(number(5, 2))),
                                        std::chrono::day(static_cast<unsigned>(number(8, 2)))};
  if (!day.ok()) return std::nullopt;
  const Duration since = std::chrono::sys_days(day).time_since_epoch() +
                         std::chrono::hours(number(11, 2)) + std::chrono::minutes(number(14, 2)) +
                         std::chrono::seconds(number(17, 2)) + Duration(number(20, 9));
  return WallTime{since.count()};
}

void append_line(std::string& to, std::string_view time, const LogLine& line) {
  to += time;
  to += line.from_stderr ? " stderr " : " stdout ";
  to += line.whole ? "F " : "P ";
  to += line.text;
  to += '\n';
}

}  // namespace

void append_log_line(std::string& to, const LogLine& line) {
  append_line(to, to_rfc3339(line.time), line);
}

void LineSplitter::append(std::string& to, WallTime now, std::string_view chunk) {
  const std::string time = to_rfc3339(now);  // Formatting costs more than copying a line.
  rest_ += chunk;
  std::string_view text = rest_;
  while (true) {
    const size_t end = text.substr(0, kMostLogPart).find('\n');
    const bool whole = end != text.npos;
    if (!whole && text.size() < kMostLogPart) break;
    append_line(to, time, {now, from_stderr_, whole, text.substr(0, whole ? end : kMostLogPart)});
    text.remove_prefix(whole ? end + 1 : kMostLogPart);
  }
  rest_.erase(0, rest_.size() - text.size());
}

void LineSplitter::finish(std::string& to, WallTime now) {
  if (!rest_.empty()) append_log_line(to, {now, from_stderr_, false, rest_});
  rest_.clear();
}

std::optional<LogLine> parse_log_line(std::string_view line) {
  constexpr std::string_view kOut = " stdout ";
  constexpr std::string_view kErr = " stderr ";
  constexpr size_t kHeader = kForm.size() + kOut.size() + 2;
  if (line.size() < kHeader) return std::nullopt;
  const auto time = parse_time(line);
  const std::string_view from = line.substr(kForm.size(), kOut.size());
  const char part = line[kHeader - 2];
  if (!time || (from != kOut && from != kErr) || (part != 'F' && part != 'P') ||
      line[kHeader - 1] != ' ') {
    return std::nullopt;
  }
  return LogLine{*time, from == kErr, part == 'F', line.substr(kHeader)};
}

}  // namespace shoal::worker
