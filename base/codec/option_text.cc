#include "base/codec/option_text.h"

#include <algorithm>
#include <cmath>
#include <optional>

#include "base/types/number.h"
#include "base/types/strings.h"

namespace shoal {
namespace {

Error invalid_value(std::string_view key, std::string_view text, std::string_view expected) {
  return invalid_argument("invalid value \"" + std::string(text) + "\" for " + std::string(key) +
                          ": expected " + std::string(expected));
}

// Returns the power of two that a unit such as "", "b", "m", "mb" or " mib" stands for.
std::optional<int> unit_shift(std::string_view unit) {
  if (unit.starts_with(' ')) unit.remove_prefix(1);
  if (unit.empty() || unit == "b") return 0;
  const size_t power = std::string_view("kmgtp").find(unit.front());
  unit.remove_prefix(1);
  const bool known_suffix = unit.empty() || unit == "b" || unit == "i" || unit == "ib";
  if (power == unit.npos || !known_suffix) return std::nullopt;
  return 10 * (static_cast<int>(power) + 1);
}

}  // namespace

Result<bool> parse_bool(std::string_view key, std::string_view text) {
  const std::string word = to_lowercase(text);
  if (word == "true" || word == "t" || word == "1") return true;
  if (word == "false" || word == "f" || word == "0") return false;
  return invalid_value(key, text, "true or false");
}

Result<uint32_t> parse_unsigned(std::string_view key, std::string_view text, int base) {
  if (const auto number = parse_number<uint32_t>(text, base)) return *number;
  return invalid_value(key, text, base == 8 ? "an octal number such as 0750" : "a number");
}

Result<int64_t> parse_bytes(const std::string& text) {
  const size_t digits = std::min(text.find_first_not_of("0123456789."), text.size());
  // The 64-bit mantissa holds every int64_t exactly.
  const auto number = parse_number<long double>(text.substr(0, digits));
  const std::optional<int> shift = unit_shift(to_lowercase(std::string_view(text).substr(digits)));
  if (number && shift) {
    const long double bytes = std::ldexp(*number, *shift);
    // A size of zero usually means "unlimited", so a fraction must not be rounded down to it.
    if (bytes < 0x1p63L && (bytes >= 1 || *number == 0)) return static_cast<int64_t>(bytes);
  }
  return invalid_argument("invalid size: '" + text +
                          "': expected a number of bytes, or a size such as 512m or 1.5g");
}

}  // namespace shoal
