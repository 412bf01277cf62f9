// Quotes text for the commands that error messages suggest.
#pragma once

#include <algorithm>
#include <cctype>
#include <string>
#include <string_view>

namespace shoal {

// Returns `text` as one word of a POSIX shell command, quoted only if necessary.
inline std::string as_shell_word(const std::string& text) {
  const auto plain = [](unsigned char each) {
    return std::isalnum(each) != 0 ||
           std::string_view("_-./=:").find(static_cast<char>(each)) != std::string_view::npos;
  };
  if (!text.empty() && std::ranges::all_of(text, plain)) return text;
  std::string out = "'";
  for (const char each : text) out += each == '\'' ? "'\\''" : std::string(1, each);
  return out + "'";
}

}  // namespace shoal
