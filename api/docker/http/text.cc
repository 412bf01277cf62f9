#include "api/docker/http/text.h"

#include <algorithm>
#include <cstdint>

#include "base/codec/unicode.h"

namespace shoal::api::docker {
namespace {

char ascii_lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

int base64_digit(char c) {
  if (c >= 'A' && c <= 'Z') return c - 'A';
  if (c >= 'a' && c <= 'z') return c - 'a' + 26;
  if (c >= '0' && c <= '9') return c - '0' + 52;
  if (c == '+' || c == '-') return 62;
  return c == '/' || c == '_' ? 63 : -1;
}

}  // namespace

bool equal_ignoring_case(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, {}, ascii_lower, ascii_lower);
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

std::string excerpt(std::string_view text) {
  constexpr size_t kMaxBytes = 128;
  const std::string_view start = utf8_prefix(text, kMaxBytes);
  return escape_line(start) + (start.size() < text.size() ? "..." : "");
}

}  // namespace shoal::api::docker
