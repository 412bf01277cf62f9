// Splits the tables that the kernel and its tools print. Pure.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string_view>
#include <vector>

namespace shoal::worker::kernel_text {

// Returns the parts between the separators, without empty ones.
inline std::vector<std::string_view> fields(std::string_view text,
                                            std::string_view separators = " \t\r\n") {
  std::vector<std::string_view> out;
  for (size_t at = text.find_first_not_of(separators); at != std::string_view::npos;) {
    const size_t end = std::min(text.find_first_of(separators, at), text.size());
    out.push_back(text.substr(at, end - at));
    at = text.find_first_not_of(separators, end);
  }
  return out;
}

inline std::vector<std::string_view> lines(std::string_view text) { return fields(text, "\n"); }

// Returns the number at the beginning of the text, or 0 if there is none, as in "max".
inline uint64_t number(std::string_view text) {
  uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

}  // namespace shoal::worker::kernel_text
