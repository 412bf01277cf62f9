#include "base/codec/text.h"

#include <algorithm>

#include "base/codec/unicode.h"
#include "base/types/check.h"
#include "base/types/strings.h"

namespace shoal {
namespace {

constexpr std::string_view kDigits = "0123456789abcdefghijklmnopqrstuvwxyz";

constexpr std::string_view kBase64 =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

int base64_digit(char c) {
  if (c >= 'A' && c <= 'Z') return c - 'A';
  if (c >= 'a' && c <= 'z') return c - 'a' + 26;
  if (c >= '0' && c <= '9') return c - '0' + 52;
  if (c == '+' || c == '-') return 62;
  return c == '/' || c == '_' ? 63 : -1;
}

}  // namespace

std::string to_base64(ByteView bytes) {
  std::string text;
  text.reserve((bytes.size() + 2) / 3 * 4);
  for (size_t i = 0; i < bytes.size(); i += 3) {
    uint32_t group = 0;
    for (size_t k = i; k < i + 3; ++k) group = group << 8 | (k < bytes.size() ? bytes[k] : 0U);
    for (size_t k = 0; k < 4; ++k) {
      text += i + k > bytes.size() ? '=' : kBase64[group >> (18 - 6 * k) & 63];
    }
  }
  return text;
}

std::string to_hex(ByteView bytes) {
  std::string text;
  text.reserve(bytes.size() * 2);
  for (uint8_t byte : bytes) {
    text.push_back(kDigits[byte >> 4]);
    text.push_back(kDigits[byte & 15]);
  }
  return text;
}

Result<Bytes> from_hex(std::string_view text) {
  if (text.size() % 2 != 0) return invalid_argument("hexadecimal text has an odd length");
  Bytes bytes;
  bytes.reserve(text.size() / 2);
  for (size_t i = 0; i < text.size(); i += 2) {
    const size_t high = kDigits.find(text[i]);
    const size_t low = kDigits.find(text[i + 1]);
    if (high > 15 || low > 15) return invalid_argument("not a hexadecimal digit");
    bytes.push_back(static_cast<uint8_t>(high << 4 | low));
  }
  return bytes;
}

std::string to_base36(ByteView bytes, size_t width) {
  Bytes number(bytes.begin(), bytes.end());
  std::string text(width, '0');
  for (auto digit = text.rbegin(); digit != text.rend(); ++digit) {
    unsigned remainder = 0;
    for (auto& byte : number) {
      const unsigned value = remainder << 8 | byte;
      byte = static_cast<uint8_t>(value / 36);
      remainder = value % 36;
    }
    *digit = kDigits[remainder];
  }
  for (uint8_t byte : number) SHOAL_CHECK(byte == 0, "base36 width too small");
  return text;
}

Result<Bytes> from_base36(std::string_view text, size_t size) {
  Bytes number(size, 0);
  for (char c : text) {
    const size_t digit = kDigits.find(c);
    if (digit == std::string_view::npos) return invalid_argument("not a base36 digit");
    unsigned carry = static_cast<unsigned>(digit);
    for (auto byte = number.rbegin(); byte != number.rend(); ++byte) {
      const unsigned value = *byte * 36U + carry;
      *byte = static_cast<uint8_t>(value);
      carry = value >> 8;
    }
    if (carry != 0) return invalid_argument("base36 number is too large");
  }
  return number;
}

std::optional<std::string> decode_base64(std::string_view text) {
  std::string out;
  uint32_t pending = 0;
  unsigned bits = 0;
  bool padded = false;
  for (const char c : text) {
    if (c == '\r' || c == '\n') continue;  // Go's decoder ignores line breaks too.
    if (c == '=') {
      padded = true;
      continue;
    }
    const int digit = base64_digit(c);
    if (digit < 0 || padded) return std::nullopt;
    pending = pending << 6U | static_cast<uint32_t>(digit);
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    out.push_back(static_cast<char>(pending >> bits));
  }
  if (bits == 6) return std::nullopt;
  return out;
}

bool equal_ignoring_case(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b,
                            [](char x, char y) { return to_lowercase(x) == to_lowercase(y); });
}

std::string excerpt(std::string_view text) {
  constexpr size_t kMaxBytes = 128;
  const std::string_view start = utf8_prefix(text, kMaxBytes);
  return escape_line(start) + (start.size() < text.size() ? "..." : "");
}

}  // namespace shoal
