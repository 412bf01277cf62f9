#include "base/codec/unicode.h"

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/codec/text.h"

namespace shoal {
namespace {

constexpr std::string_view kByteOrderMark = "\ufeff";
constexpr std::array<std::string_view, 10> kSpaces = {
    " ", "\t", "\n", "\r", "\v", "\f", "\u00a0", "\u200b", "\u3000", kByteOrderMark};

uint32_t byte_at(std::string_view text, size_t index) { return static_cast<uint8_t>(text[index]); }

bool is_continuation(std::string_view text, size_t index) {
  return index < text.size() && (byte_at(text, index) & 0xc0) == 0x80;
}

// Returns the length of the character at the start of `text`, or 0 if it is malformed.
size_t character_length(std::string_view text) {
  const uint32_t lead = byte_at(text, 0);
  if (lead < 0x80) return 1;
  if (lead < 0xc2 || lead > 0xf4) return 0;
  const size_t length = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  for (size_t i = 1; i < length; ++i) {
    if (!is_continuation(text, i)) return 0;
  }
  const uint32_t second = byte_at(text, 1);
  const bool overlong = (lead == 0xe0 && second < 0xa0) || (lead == 0xf0 && second < 0x90);
  const bool surrogate = lead == 0xed && second > 0x9f;
  const bool too_large = lead == 0xf4 && second > 0x8f;
  return overlong || surrogate || too_large ? 0 : length;
}

// Returns the offset of the first byte that is not UTF-8, or the size of `text`.
size_t valid_length(std::string_view text) {
  size_t offset = 0;
  while (offset < text.size()) {
    const size_t length = character_length(text.substr(offset));
    if (length == 0) break;
    offset += length;
  }
  return offset;
}

std::string escape_controls(std::string_view text, bool keep_layout) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const size_t length = character_length(text);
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
  uint32_t code = byte_at(character, 0);
  if (character.size() > 1) code &= 0x7fU >> character.size();
  for (size_t i = 1; i < character.size(); ++i) code = code << 6 | (byte_at(character, i) & 0x3f);
  return std::ranges::none_of(
      kHidden, [code](const auto& range) { return range.first <= code && code <= range.second; });
}

void append_character(std::string& out, uint32_t code) {
  const int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  constexpr std::array<uint32_t, 4> kLeads = {0, 0xc0, 0xe0, 0xf0};
  out += static_cast<char>(kLeads[static_cast<size_t>(more)] | code >> (6 * more));
  for (int i = more - 1; i >= 0; --i) out += static_cast<char>(0x80 | (code >> (6 * i) & 0x3f));
}

// `bytes` starts with a byte order mark. An unpaired surrogate becomes malformed UTF-8.
Result<std::string> from_utf16(std::string_view bytes) {
  if (bytes.size() % 2 != 0) {
    return invalid_argument("the file is UTF-16 and ends inside a character: save it as UTF-8");
  }
  const size_t high = byte_at(bytes, 0) == 0xfe ? 0 : 1;
  const auto unit = [&](size_t at) {
    return byte_at(bytes, at + high) << 8 | byte_at(bytes, at + 1 - high);
  };
  std::string out;
  for (size_t at = 0; at < bytes.size(); at += 2) {
    uint32_t code = unit(at);
    if (code >> 10 == 0x36 && at + 2 < bytes.size() && unit(at + 2) >> 10 == 0x37) {
      at += 2;
      code = 0x10000 + ((code & 0x3ff) << 10 | (unit(at) & 0x3ff));
    }
    append_character(out, code);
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

std::string_view utf8_prefix(std::string_view text, size_t max_bytes) {
  while (max_bytes > 0 && is_continuation(text, max_bytes)) --max_bytes;
  return text.substr(0, max_bytes);
}

std::string escape_line(std::string_view text) { return escape_controls(text, false); }

std::string escape_text(std::string_view text) { return escape_controls(text, true); }

std::string printable_text(std::string_view text, size_t max_bytes, std::string_view also) {
  std::string out;
  while (!text.empty()) {
    const size_t length = character_length(text);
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
