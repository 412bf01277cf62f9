// Quotes text that came from a user, for an error message.
#pragma once

#include <string>
#include <string_view>

namespace shoal {

// Shortens `text`, and replaces quotes and unprintable characters with question marks.
inline std::string quote_input(std::string_view text) {
  constexpr size_t kMaxQuoted = 64;
  std::string out;
  for (const char c : text.substr(0, kMaxQuoted)) out += c >= ' ' && c != '"' && c < 0x7f ? c : '?';
  return "\"" + out + (text.size() > kMaxQuoted ? "...\"" : "\"");
}

}  // namespace shoal
