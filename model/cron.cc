#include "model/cron.h"

#include <algorithm>
#include <vector>

#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/quote.h"

namespace shoal::manager {
namespace {

struct CronField {
  const char* name;
  uint32_t min;
  uint32_t max;
  std::string_view words{};  // three letters for each value from `min` on
};

constexpr std::pair<std::string_view, std::string_view> kCronMacros[] = {
    {"@hourly", "0 * * * *"},  {"@daily", "0 0 * * *"},   {"@midnight", "0 0 * * *"},
    {"@weekly", "0 0 * * 0"},  {"@monthly", "0 0 1 * *"}, {"@yearly", "0 0 1 1 *"},
    {"@annually", "0 0 1 1 *"}};

// February 29 falls on a given weekday at least once in 40 years.
constexpr std::chrono::days kLongestCronGap{41 * 366};
constexpr WallTime kNoCronTime{INT64_MAX};

bool has_bit(uint64_t set, uint32_t value) { return ((set >> value) & 1U) != 0; }

Result<uint32_t> parse_cron_value(const CronField& field, std::string_view text) {
  for (size_t at = 0; at < field.words.size(); at += 3) {
    if (field.words.substr(at, 3) == text) return field.min + static_cast<uint32_t>(at / 3);
  }
  const auto value = parse_number<uint32_t>(text);
  if (value && *value >= field.min && *value <= field.max) return *value;
  return invalid_argument(std::string("the ") + field.name + " " + quote_input(text) +
                          " is not a number from " + std::to_string(field.min) + " to " +
                          std::to_string(field.max));
}

Result<uint64_t> parse_cron_item(const CronField& field, std::string_view item) {
  const size_t slash = item.find('/');
  const std::string_view range = item.substr(0, slash);
  uint32_t step = 1;
  if (slash != item.npos) {
    step =
        SHOAL_TRY(parse_cron_value({"step", 1, field.max - field.min + 1}, item.substr(slash + 1)));
  }
  uint32_t first = field.min;
  uint32_t last = field.max;
  if (range != "*") {
    const size_t dash = range.find('-');
    first = SHOAL_TRY(parse_cron_value(field, range.substr(0, dash)));
    if (dash != range.npos) {
      last = SHOAL_TRY(parse_cron_value(field, range.substr(dash + 1)));
    } else if (slash == item.npos) {
      last = first;
    } else if (field.words.starts_with("sun")) {
      constexpr uint32_t kSaturday = 6;  // 7 is only another number for Sunday.
      last = std::max(first, kSaturday);
    }
  }
  if (first > last && range.ends_with("-sun")) last = field.max;
  if (first > last) return invalid_argument("the range " + quote_input(range) + " runs backwards");
  uint64_t set = 0;
  for (uint32_t value = first; value <= last; value += step) set |= uint64_t{1} << value;
  return set;
}

Result<uint64_t> parse_cron_field(const CronField& field, std::string_view text) {
  uint64_t set = 0;
  for (const std::string_view item : split(text, ',')) {
    set |= SHOAL_TRY(parse_cron_item(field, item));
  }
  return set;
}

}  // namespace

Result<Cron> Cron::parse(std::string_view text) {
  const std::string line = to_lowercase(text);
  std::vector<std::string_view> fields = split_words(line, " \t\r\n");
  for (const auto& [macro, meaning] : kCronMacros) {
    if (fields.size() == 1 && fields[0] == macro) fields = split(meaning, ' ');
  }
  if (!fields.empty() && fields[0].starts_with('@')) {
    return invalid_argument(quote_input(text) +
                            " is not one of @hourly, @daily, @weekly, @monthly and @yearly");
  }
  if (fields.size() != 5) {
    return invalid_argument("expected 5 fields (minute, hour, day, month and weekday), but " +
                            quote_input(text) + " has " + std::to_string(fields.size()));
  }
  Cron out;
  out.minutes_ = SHOAL_TRY(parse_cron_field({"minute", 0, 59}, fields[0]));
  out.hours_ = SHOAL_TRY(parse_cron_field({"hour", 0, 23}, fields[1]));
  out.days_ = SHOAL_TRY(parse_cron_field({"day", 1, 31}, fields[2]));
  out.months_ = SHOAL_TRY(
      parse_cron_field({"month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"}, fields[3]));
  out.weekdays_ =
      SHOAL_TRY(parse_cron_field({"weekday", 0, 7, "sunmontuewedthufrisat"}, fields[4]));
  out.weekdays_ |= out.weekdays_ >> 7U;  // Sunday is both 0 and 7.
  out.either_day_ = !fields[2].starts_with('*') && !fields[4].starts_with('*');
  if (out.next_after({}) != kNoCronTime) return out;
  return invalid_argument(quote_input(text) + " matches no date");
}

bool Cron::matches(std::chrono::sys_days day) const {
  const std::chrono::year_month_day date(day);
  const bool by_date = has_bit(days_, static_cast<unsigned>(date.day()));
  const bool by_weekday = has_bit(weekdays_, std::chrono::weekday(day).c_encoding());
  return has_bit(months_, static_cast<unsigned>(date.month())) &&
         (either_day_ ? by_date || by_weekday : by_date && by_weekday);
}

WallTime Cron::next_after(WallTime time) const {
  using std::chrono::days;
  const Duration after(std::max<int64_t>(time.nanoseconds, 0));
  const days today = std::chrono::floor<days>(after);
  const days end = std::min(today + kLongestCronGap, std::chrono::floor<days>(Duration::max()));
  for (days day = today; day < end; ++day) {
    if (!matches(std::chrono::sys_days(day))) continue;
    for (uint32_t minute = 0; minute < 24 * 60; ++minute) {
      const Duration candidate = day + std::chrono::minutes(minute);
      if (candidate > after && has_bit(hours_, minute / 60) && has_bit(minutes_, minute % 60)) {
        return {candidate.count()};
      }
    }
  }
  return kNoCronTime;
}

std::string minute_text(WallTime time) {
  const std::string text = to_rfc3339(time);
  return text.substr(0, 10) + " " + text.substr(11, 5) + " UTC";
}

}  // namespace shoal::manager
