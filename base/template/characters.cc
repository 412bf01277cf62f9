#include "base/template/characters.h"

#include <algorithm>

namespace shoal::gotemplate {
namespace {

std::string two_hex_digits(char byte) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  const auto value = static_cast<unsigned char>(byte);
  return {kDigits[value >> 4], kDigits[value & 0xf]};
}

}  // namespace

size_t utf8_length(std::string_view text) {
  const auto byte = [&](size_t i) { return static_cast<unsigned char>(text[i]); };
  const auto continues = [&](size_t i) { return i < text.size() && (byte(i) & 0xc0) == 0x80; };
  if (byte(0) < 0x80) return 1;
  if (byte(0) >= 0xc2 && byte(0) <= 0xdf) return continues(1) ? 2 : 0;
  if (byte(0) >= 0xe0 && byte(0) <= 0xef) {
    if (!continues(1) || !continues(2)) return 0;
    if (byte(0) == 0xe0 && byte(1) < 0xa0) return 0;  // overlong
    if (byte(0) == 0xed && byte(1) > 0x9f) return 0;  // surrogates
    return 3;
  }
  if (byte(0) >= 0xf0 && byte(0) <= 0xf4) {
    if (!continues(1) || !continues(2) || !continues(3)) return 0;
    if (byte(0) == 0xf0 && byte(1) < 0x90) return 0;
    if (byte(0) == 0xf4 && byte(1) > 0x8f) return 0;
    return 4;
  }
  return 0;
}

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

std::string encode_utf8(uint64_t code_point) {
  if (code_point > 0x10ffff || (code_point >= 0xd800 && code_point <= 0xdfff)) code_point = 0xfffd;
  const auto lead = [&](uint64_t mark, int shift) {
    return static_cast<char>(mark | (code_point >> shift));
  };
  const auto next = [&](int shift) {
    return static_cast<char>(0x80 | ((code_point >> shift) & 0x3f));
  };
  if (code_point < 0x80) return {lead(0, 0)};
  if (code_point < 0x800) return {lead(0xc0, 6), next(0)};
  if (code_point < 0x10000) return {lead(0xe0, 12), next(6), next(0)};
  return {lead(0xf0, 18), next(12), next(6), next(0)};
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
      out += "\\x" + two_hex_digits(text[0]);
    } else if (first == 0xc2 && static_cast<unsigned char>(text[1]) < 0xa0) {
      out += "\\u00" + two_hex_digits(text[1]);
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
