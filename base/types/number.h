// Parses integers and floating-point numbers. The syntax is that of std::from_chars: no spaces, no
// "+", no "0x", and "-" only for a signed type. A value that does not fit the type is rejected.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>
#include <type_traits>

namespace shoal {

// Parses the number at the start of `text` and removes it. On failure, `text` is unchanged.
// `base` applies only to integers.
template <typename Number>
std::optional<Number> consume_number(std::string_view& text, int base = 10) {
  Number number{};
  const char* const end = text.data() + text.size();
  std::from_chars_result parsed{};
  if constexpr (std::is_floating_point_v<Number>) {
    parsed = std::from_chars(text.data(), end, number);
  } else {
    parsed = std::from_chars(text.data(), end, number, base);
  }
  if (parsed.ec != std::errc()) return std::nullopt;
  text = {parsed.ptr, end};
  return number;
}

// Returns the number at the start of `text`, whatever follows it.
template <typename Number>
std::optional<Number> leading_number(std::string_view text, int base = 10) {
  return consume_number<Number>(text, base);
}

// Returns the number if `text` holds nothing else.
template <typename Number>
std::optional<Number> parse_number(std::string_view text, int base = 10) {
  const std::optional<Number> number = consume_number<Number>(text, base);
  return text.empty() ? number : std::nullopt;
}

}  // namespace shoal
