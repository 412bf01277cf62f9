// Joins, splits and trims text, and changes its case. Only ASCII counts as a space or a letter
// here; base/codec/unicode.h handles the rest. A returned view points into the argument.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace shoal {

inline constexpr std::string_view kAsciiSpaces = " \t\n\v\f\r";

// Puts `separator` between the items. `text_of` turns an item into a string or a string view.
template <typename Range = std::initializer_list<std::string_view>, typename TextOf = std::identity>
std::string join(Range&& items, std::string_view separator, TextOf text_of = {}) {
  std::string text;
  std::string_view before;
  for (auto&& item : items) {
    text.append(before).append(std::invoke(text_of, item));
    before = separator;
  }
  return text;
}

// Returns "a, b, c", or "a, b and 1 more" if there are more than `max` items.
std::string abbreviated_list(const std::vector<std::string>& items, size_t max = 5);

// Cuts at each separator and keeps empty parts, so the result is never empty.
std::vector<std::string_view> split(std::string_view text, char separator);
// Cuts at each of the characters in `separators`, and drops empty parts.
std::vector<std::string_view> split_words(std::string_view text,
                                          std::string_view separators = kAsciiSpaces);

// Removes these characters from both ends.
std::string_view trim(std::string_view text, std::string_view characters = kAsciiSpaces);

constexpr char to_lowercase(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
constexpr char to_uppercase(char c) {
  return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
}
std::string to_lowercase(std::string_view text);
std::string to_uppercase(std::string_view text);

}  // namespace shoal
