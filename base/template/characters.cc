#include "base/template/characters.h"

#include <algorithm>

#include "base/codec/unicode.h"
#include "base/types/format.h"

namespace shoal::gotemplate {

std::string_view first_characters(std::string_view text, size_t count) {
  size_t end = 0;
  for (; count > 0 && end < text.size(); --count) {
    end += std::max<size_t>(utf8_length(text.substr(end)), 1);
  }
  return text.substr(0, end);
}

size_t count_characters(std::string_view text) {
  size_t count = 0;
  for (; !text.empty(); ++count) text.remove_prefix(std::max<size_t>(utf8_length(text), 1));
  return count;
}

std::string escape_controls(std::string_view text) {
  constexpr std::string_view kLetters = "abtnvfr";  // for '\a' to '\r'
  std::string out;
  while (!text.empty()) {
    const size_t length = utf8_length(text);
    const auto first = static_cast<unsigned char>(text[0]);
    if (first >= '\a' && first <= '\r') {
      out += '\\';
      out += kLetters[first - '\a'];
    } else if (length == 0 || first < ' ' || first == 0x7f) {
      out += format("\\x{:02x}", first);
    } else if (first == 0xc2 && static_cast<unsigned char>(text[1]) < 0xa0) {
      out += format("\\u{:04x}", static_cast<unsigned char>(text[1]));
    } else {
      out += text.substr(0, length);
    }
    text.remove_prefix(std::max<size_t>(length, 1));
  }
  return out;
}

std::string excerpt(std::string_view text) {
  constexpr size_t kMaxCharacters = 80;
  const std::string_view shown = first_characters(text, kMaxCharacters);
  return "\"" + escape_controls(shown) + (shown.size() < text.size() ? "...\"" : "\"");
}

}  // namespace shoal::gotemplate
