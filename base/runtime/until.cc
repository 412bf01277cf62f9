#include "base/runtime/until.h"

#include <chrono>
#include <ctime>
#include <optional>
#include <string>

#include "base/runtime/duration.h"
#include "base/types/number.h"

namespace shoal {
namespace {

constexpr int64_t kSecond = 1'000'000'000;
constexpr int64_t kLastSecond = INT64_MAX / kSecond - 1;  // a year beyond 2200
constexpr size_t kToldText = 64;                          // of what was written, in a message
constexpr size_t kDigits = 9;                             // of a fraction

// Takes the digits off; nothing when there are none or too many.
std::optional<int64_t> take_number(std::string_view& text) {
  if (text.starts_with('-')) return {};
  return consume_number<int64_t>(text);
}

// ".5" as nanoseconds, taken off; 0 when there is none.
std::optional<int64_t> take_fraction(std::string_view& text) {
  if (!text.starts_with('.')) return 0;
  text.remove_prefix(1);
  const size_t length = std::min(text.find_first_not_of("0123456789"), text.size());
  if (length == 0 || length > kDigits) return {};
  std::string digits(text.substr(0, length));
  digits.resize(kDigits, '0');
  text.remove_prefix(length);
  return parse_number<int64_t>(digits);
}

// "Z" or "+02:00", in seconds. Nothing when it is neither.
std::optional<int64_t> zone_of(std::string_view text) {
  if (text == "Z") return 0;
  if (text.size() != 6 || text[3] != ':' || (text[0] != '+' && text[0] != '-')) return {};
  std::string_view hours = text.substr(1, 2);
  std::string_view minutes = text.substr(4);
  const auto hour = take_number(hours);
  const auto minute = take_number(minutes);
  if (!hour || !minute || !hours.empty() || !minutes.empty()) return {};
  return (text[0] == '+' ? 1 : -1) * (*hour * 3600 + *minute * 60);
}

// Refuses 31 February, and years whose nanoseconds since 1970 would overflow.
bool is_valid_day(const std::tm& parts) {
  const int year = parts.tm_year + 1900;
  const std::chrono::year_month_day day =
      std::chrono::year(year) / (parts.tm_mon + 1) / parts.tm_mday;
  return day.ok() && year >= 1678 && year <= 2261;
}

std::optional<WallTime> parse_date(const std::string& text) {
  // The longest that fits is meant.
  for (const char* format : {"%Y-%m-%dT%H:%M:%S", "%Y-%m-%dT%H:%M", "%Y-%m-%dT%H", "%Y-%m-%d"}) {
    std::tm parts{};
    const char* const end = strptime(text.c_str(), format, &parts);
    if (end == nullptr) continue;
    std::string_view rest(end);
    const auto fraction = take_fraction(rest);
    if (!fraction) return {};
    if (!is_valid_day(parts)) return {};
    parts.tm_isdst = -1;
    if (rest.empty()) return WallTime{int64_t{std::mktime(&parts)} * kSecond + *fraction};
    const auto zone = zone_of(rest);
    if (!zone) return {};
    return WallTime{(int64_t{timegm(&parts)} - *zone) * kSecond + *fraction};
  }
  return {};
}

std::optional<WallTime> parse_seconds(std::string_view text) {
  const auto seconds = take_number(text);
  if (!seconds || *seconds > kLastSecond) return {};
  const auto fraction = take_fraction(text);
  if (!fraction || !text.empty()) return {};
  return WallTime{*seconds * kSecond + *fraction};
}

}  // namespace

Result<WallTime> parse_until(std::string_view text, WallTime now) {
  if (const auto seconds = parse_seconds(text)) return *seconds;
  if (const auto duration = parse_duration(text)) {
    return WallTime{now.nanoseconds - duration->count()};
  }
  if (const auto date = parse_date(std::string(text))) return *date;
  return invalid_argument("\"" + std::string(text.substr(0, kToldText)) +
                          "\" is not a valid time: expected a duration (24h), a date (2026-01-02), "
                          "a timestamp (2026-01-02T15:04:05Z) or Unix seconds");
}

}  // namespace shoal
