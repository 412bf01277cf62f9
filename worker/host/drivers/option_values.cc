#include "worker/host/drivers/option_values.h"

#include <algorithm>

#include "base/codec/unicode.h"
#include "base/types/number.h"

namespace shoal::worker {
namespace {

constexpr uint32_t kSmallestMtu = 68;  // RFC 791
constexpr uint32_t kLargestMtu = 65535;
constexpr size_t kToldText = 64;  // of what came from outside, in a message

bool is_ifname(std::string_view name, size_t longest) {
  if (name.empty() || name.size() > longest || name == "." || name == "..") return false;
  return std::all_of(name.begin(), name.end(), [](char c) {
    return c > ' ' && c < 0x7f && c != '/' && c != ':' && c != '"' && c != '%';
  });
}

}  // namespace

std::string told_option(std::string_view text) {
  return "\"" + printable_text(text, kToldText, "\"") + "\"";
}

Error bad_option(std::string_view key, std::string_view value, const std::string& rule) {
  return invalid_argument("invalid option " + std::string(key) + "=" + told_option(value) + ": " +
                          rule);
}

Result<bool> parse_bool_option(std::string_view key, std::string_view value) {
  for (const char* yes : {"1", "t", "T", "TRUE", "true", "True"}) {
    if (value == yes) return true;
  }
  for (const char* no : {"0", "f", "F", "FALSE", "false", "False"}) {
    if (value == no) return false;
  }
  return bad_option(key, value, "expected true or false");
}

Result<std::string> parse_ifname_option(std::string_view key, std::string_view value,
                                        size_t longest) {
  if (is_ifname(value, longest)) return std::string(value);
  return bad_option(key, value,
                    "expected 1 to " + std::to_string(longest) +
                        " characters without spaces, quotes, \"/\", \":\" or \"%\"");
}

Result<uint32_t> parse_mtu_option(std::string_view key, std::string_view value) {
  const auto mtu = parse_number<uint32_t>(value);
  if (mtu && (*mtu == 0 || (*mtu >= kSmallestMtu && *mtu <= kLargestMtu))) return *mtu;
  return bad_option(
      key, value,
      "expected " + std::to_string(kSmallestMtu) + " to " + std::to_string(kLargestMtu) + " bytes");
}

}  // namespace shoal::worker
