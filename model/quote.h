// Quotes text that came from a user, for an error message.
#pragma once

#include <string>
#include <string_view>

#include "base/codec/unicode.h"

namespace shoal {

// Shortens `text`, and replaces quotes and unprintable characters with question marks.
inline std::string quote_input(std::string_view text) {
  constexpr size_t kMaxQuoted = 64;
  const std::string out = printable_text(text, kMaxQuoted, "\"");
  return "\"" + out + (text.size() > kMaxQuoted ? "...\"" : "\"");
}

}  // namespace shoal
