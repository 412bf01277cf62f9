#include "base/codec/unicode.h"

#include <algorithm>
#include <array>
#include <boost/locale/utf.hpp>
#include <cstdint>
#include <iterator>

#include "base/codec/text.h"

namespace shoal {
namespace {

namespace utf = boost::locale::utf;
using Utf8 = utf::utf_traits<char>;
using Utf16 = utf::utf_traits<char16_t>;

constexpr std::string_view kByteOrderMark = "\ufeff";
constexpr std::array<std::string_view, 10> kSpaces = {
    " ", "\t", "\n", "\r", "\v", "\f", "\u00a0", "\u200b", "\u3000", kByteOrderMark};

uint32_t byte_at(std::string_view text, size_t index) { return static_cast<uint8_t>(text[index]); }

// Returns the first character's code point. For malformed text, it returns an invalid one.
utf::code_point first_code_point(std::string_view text) {
  auto at = text.begin();
  return Utf8::decode(at, text.end());
}

// Returns the offset of the first byte that is not UTF-8, or the size of `text`.
size_t valid_length(std::string_view text) {
  size_t offset = 0;
  while (offset < text.size()) {
    const size_t length = utf8_length(text.substr(offset));
    if (length == 0) break;
    offset += length;
  }
  return offset;
}

std::string escape_controls(std::string_view text, bool keep_layout) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const size_t length = utf8_length(text);
    const uint32_t lead = byte_at(text, 0);
    if (keep_layout && (lead == '\n' || lead == '\t')) {
      out += text.front();
    } else if (lead == '\n' || lead == '\t' || lead == '\r') {
      out += lead == '\n' ? "\\n" : lead == '\t' ? "\\t" : "\\r";
    } else if (length == 0 || lead < 0x20 || lead == 0x7f) {
      out += "\\x" + to_hex(as_bytes(text.substr(0, 1)));
    } else if (lead == 0xc2 && byte_at(text, 1) < 0xa0) {
      out += "\\u00" + to_hex(as_bytes(text.substr(1, 1)));
    } else {
      out += text.substr(0, length);
    }
    text.remove_prefix(std::max<size_t>(length, 1));
  }
  return out;
}

// `character` is well-formed. The joiners U+200C and U+200D are part of Persian and Indic words.
bool is_printable_character(std::string_view character) {
  constexpr std::pair<uint32_t, uint32_t> kHidden[] = {
      {0, 0x1f},        {0x7f, 0xa0},     {0xad, 0xad},     {0x61c, 0x61c},   {0x2000, 0x200b},
      {0x200e, 0x200f}, {0x2028, 0x202f}, {0x205f, 0x206f}, {0xfeff, 0xfeff}, {0xe0000, 0xe007f}};
  const utf::code_point code = first_code_point(character);
  return std::ranges::none_of(
      kHidden, [code](const auto& range) { return range.first <= code && code <= range.second; });
}

// `bytes` starts with a byte order mark. An unpaired surrogate becomes malformed UTF-8.
Result<std::string> from_utf16(std::string_view bytes) {
  if (bytes.size() % 2 != 0) {
    return invalid_argument("the file is UTF-16 and ends inside a character: save it as UTF-8");
  }
  const size_t high = byte_at(bytes, 0) == 0xfe ? 0 : 1;
  std::u16string units;
  for (size_t at = 0; at < bytes.size(); at += 2) {
    units += static_cast<char16_t>(byte_at(bytes, at + high) << 8 | byte_at(bytes, at + 1 - high));
  }
  std::string out;
  for (auto at = units.begin(); at != units.end();) {
    auto next = at;
    const utf::code_point code = Utf16::decode(next, units.end());
    const bool is_valid = utf::is_valid_codepoint(code);
    Utf8::encode(is_valid ? code : *at, std::back_inserter(out));
    at = is_valid ? next : at + 1;
  }
  return out;
}

std::string with_lf_endings(std::string_view text) {
  const bool has_lf = text.find('\n') != text.npos;
  std::string out;
  out.reserve(text.size());
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\r') {
      out += text[i];
    } else if (!has_lf) {
      out += '\n';
    } else if (i + 1 < text.size() && text[i + 1] != '\n') {
      out += '\r';
    }
  }
  return out;
}

}  // namespace

bool is_utf8(std::string_view text) { return valid_length(text) == text.size(); }

size_t utf8_length(std::string_view text) {
  const utf::code_point code = first_code_point(text);
  return utf::is_valid_codepoint(code) ? static_cast<size_t>(Utf8::width(code)) : 0;
}

std::string encode_utf8(uint64_t code_point) {
  const auto code = static_cast<utf::code_point>(code_point);
  std::string out;
  Utf8::encode(code == code_point && utf::is_valid_codepoint(code) ? code : 0xfffd,
               std::back_inserter(out));
  return out;
}

std::string_view utf8_prefix(std::string_view text, size_t max_bytes) {
  while (max_bytes > 0 && max_bytes < text.size() && Utf8::is_trail(text[max_bytes])) --max_bytes;
  return text.substr(0, max_bytes);
}

std::string escape_line(std::string_view text) { return escape_controls(text, false); }

std::string escape_text(std::string_view text) { return escape_controls(text, true); }

std::string printable_text(std::string_view text, size_t max_bytes, std::string_view also) {
  std::string out;
  while (!text.empty()) {
    const size_t length = utf8_length(text);
    const std::string_view character = text.substr(0, std::max<size_t>(length, 1));
    if (character.size() > max_bytes) break;
    const bool stays =
        length != 0 && is_printable_character(character) && also.find(character) == also.npos;
    out += stays ? character : "?";
    max_bytes -= character.size();
    text.remove_prefix(character.size());
  }
  return out;
}

std::string_view skip_space(std::string_view text) {
  while (true) {
    const auto found = std::ranges::find_if(kSpaces, [&](auto s) { return text.starts_with(s); });
    if (found == kSpaces.end()) return text;
    text.remove_prefix(found->size());
  }
}

std::string_view trim_space(std::string_view text) {
  while (true) {
    const auto found = std::ranges::find_if(kSpaces, [&](auto s) { return text.ends_with(s); });
    if (found == kSpaces.end()) return skip_space(text);
    text.remove_suffix(found->size());
  }
}

Result<std::string> decode_text_file(std::string_view bytes) {
  std::string converted;
  if (bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff")) {
    converted = SHOAL_TRY(from_utf16(bytes));
    bytes = converted;
  }
  while (bytes.starts_with(kByteOrderMark)) bytes.remove_prefix(kByteOrderMark.size());
  std::string text = with_lf_endings(bytes);
  const size_t bad = std::min(valid_length(text), text.find('\0'));
  if (bad == text.size()) return text;
  const auto line = std::ranges::count(std::string_view(text).substr(0, bad), '\n') + 1;
  const std::string cause =
      text[bad] == '\0' ? "a null byte, as in UTF-32 or in UTF-16 without a byte order mark"
                        : "the byte " + escape_line(text.substr(bad, 1)) + ", which is not UTF-8";
  return invalid_argument("line " + std::to_string(line) + ": the file contains " + cause +
                          ": save it as UTF-8");
}

}  // namespace shoal
