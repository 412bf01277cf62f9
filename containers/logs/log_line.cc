#include "containers/logs/log_line.h"

#include <array>

#include "base/codec/text.h"
#include "base/codec/unicode.h"
#include "base/types/number.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

constexpr std::string_view kForm = "0000-00-00T00:00:00.000000000Z";

std::optional<WallTime> parse_time(std::string_view text) {
  for (size_t i = 0; i < kForm.size(); ++i) {
    const bool digit = text[i] >= '0' && text[i] <= '9';
    if (kForm[i] == '0' ? !digit : text[i] != kForm[i]) return std::nullopt;
  }
  const auto number = [&](size_t at, size_t size) {
    return parse_number<int>(text.substr(at, size)).value_or(0);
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

// Docker also escapes the characters that are special in HTML.
constexpr std::array<bool, 256> kIsPlainJson = [] {
  std::array<bool, 256> plain{};
  for (size_t c = ' '; c < 0x80; ++c) plain[c] = true;
  for (const char c : {'"', '\\', '<', '>', '&'}) plain[static_cast<uint8_t>(c)] = false;
  return plain;
}();

// Appends the bytes that are not UTF-8 to `invalid`.
void append_escaped(std::string& to, std::string_view text, std::string& invalid) {
  size_t plain = 0;
  for (size_t at = 0; at < text.size(); ++at) {
    const auto byte = static_cast<uint8_t>(text[at]);
    if (kIsPlainJson[byte]) continue;
    if (const size_t length = byte < 0x80 ? 0 : utf8_length(text.substr(at)); length > 0) {
      at += length - 1;
      continue;
    }
    to += text.substr(plain, at - plain);
    plain = at + 1;
    if (byte >= 0x80) {
      to += "\\ufffd";
      invalid += text[at];
    } else if (byte == '"' || byte == '\\' || byte == '\n' || byte == '\r') {
      to += '\\';
      to += byte == '\n' ? 'n' : byte == '\r' ? 'r' : text[at];
    } else {
      constexpr std::string_view kHex = "0123456789abcdef";
      to += {'\\', 'u', '0', '0', kHex[byte >> 4U], kHex[byte & 15U]};
    }
  }
  to += text.substr(plain);
}

bool take_prefix(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

}  // namespace

std::string quote_json(std::string_view text) {
  std::string out = "\"";
  std::string invalid;
  append_escaped(out, text, invalid);
  return out + '"';
}

std::string json_members(const LogAttributes& attributes) {
  return join(attributes, ",", [](const auto& member) {
    return quote_json(member.first) + ":" + quote_json(member.second);
  });
}

bool take_json_string(std::string_view& text, std::string& to, std::string_view invalid) {
  if (!take_prefix(text, "\"")) return false;
  while (true) {
    size_t end = 0;
    while (end < text.size() && text[end] != '"' && text[end] != '\\') ++end;
    to += text.substr(0, end);
    text.remove_prefix(end);
    if (take_prefix(text, "\"")) return true;
    if (take_prefix(text, "\\ufffd")) {
      to += invalid.empty() ? "\ufffd" : invalid.substr(0, 1);
      invalid.remove_prefix(invalid.empty() ? 0 : 1);
    } else if (text.size() >= 6 && take_prefix(text, "\\u00")) {
      to += static_cast<char>(leading_number<uint8_t>(text.substr(0, 2), 16).value_or(0));
      text.remove_prefix(2);
    } else if (text.size() >= 2) {
      to += text[1] == 'n' ? '\n' : text[1] == 'r' ? '\r' : text[1];
      text.remove_prefix(2);
    } else {
      return false;
    }
  }
}

void append_log_line(std::string& to, const LogLine& line) {
  append_line(to, to_rfc3339(line.time), line);
}

LineSplitter::LineSplitter(bool from_stderr, const LogAttributes& attributes)
    : from_stderr_(from_stderr),
      json_attributes_(attributes.empty() ? "" : ",\"attrs\":{" + json_members(attributes) + "}") {}

// The part that all lines of a chunk share. Formatting it costs more than copying a line.
std::string LineSplitter::stamp(WallTime now) const {
  if (!json_attributes_) return to_rfc3339(now);
  return *json_attributes_ + R"(,"time":")" + to_rfc3339(now) + "\"}\n";
}

void LineSplitter::add(std::string& to, std::string_view stamp, bool whole,
                       std::string_view text) const {
  if (!json_attributes_) return append_line(to, stamp, {{}, from_stderr_, whole, text});
  std::string invalid;
  to += R"({"log":")";
  append_escaped(to, text, invalid);
  const std::string_view end =
      from_stderr_ ? R"(\n","stream":"stderr")" : R"(\n","stream":"stdout")";
  to += end.substr(whole ? 0 : 2);
  if (!invalid.empty()) to += R"(,"bytes":")" + to_hex(as_bytes(invalid)) + '"';
  to += stamp;
}

void LineSplitter::append(std::string& to, WallTime now, std::string_view chunk) {
  const std::string shared = stamp(now);
  rest_ += chunk;
  std::string_view text = rest_;
  while (true) {
    const size_t end = text.substr(0, kMostLogPart).find('\n');
    const bool whole = end != text.npos;
    if (!whole && text.size() < kMostLogPart) break;
    add(to, shared, whole, text.substr(0, whole ? end : kMostLogPart));
    text.remove_prefix(whole ? end + 1 : kMostLogPart);
  }
  rest_.erase(0, rest_.size() - text.size());
}

void LineSplitter::finish(std::string& to, WallTime now) {
  if (!rest_.empty()) add(to, stamp(now), false, rest_);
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

std::optional<LogLine> parse_json_log_line(std::string_view line, std::string& buffer) {
  buffer.clear();
  if (!take_prefix(line, R"({"log":)")) return std::nullopt;
  std::string_view text = line;
  if (!take_json_string(line, buffer)) return std::nullopt;
  const bool from_stderr = take_prefix(line, R"(,"stream":"stderr")");
  if (!from_stderr && !take_prefix(line, R"(,"stream":"stdout")")) return std::nullopt;
  if (take_prefix(line, R"(,"bytes":")")) {
    const Result<Bytes> invalid = from_hex(line.substr(0, line.find('"')));
    buffer.clear();
    if (!invalid) return std::nullopt;
    take_json_string(text, buffer, std::string(invalid->begin(), invalid->end()));
  }
  if (line.size() < kForm.size() + 2 || !line.ends_with("\"}")) return std::nullopt;
  const auto time = parse_time(line.substr(line.size() - kForm.size() - 2));
  if (!time) return std::nullopt;
  const bool whole = buffer.ends_with('\n');
  if (whole) buffer.pop_back();
  return LogLine{*time, from_stderr, whole, buffer};
}

}  // namespace shoal::worker
