#include "api/docker/streams/detach_keys.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace shoal::api::docker {
namespace {

constexpr size_t kMaxDetachKeysText = 256;

std::optional<char> parse_detach_key(std::string_view key) {
  // The position of a character in this list is the code of its control key.
  constexpr std::string_view kControlKeys = "@abcdefghijklmnopqrstuvwxyz[\\]^_";
  constexpr std::string_view kPrefix = "ctrl-";
  if (key.size() == 1) return key[0];
  if (key == "DEL") return '\x7f';
  if (key.size() != kPrefix.size() + 1 || !key.starts_with(kPrefix)) return std::nullopt;
  const size_t code = kControlKeys.find(key.back());
  if (code == kControlKeys.npos) return std::nullopt;
  return static_cast<char>(code);
}

}  // namespace

Result<std::string> parse_detach_keys(std::string_view text) {
  std::string keys;
  for (size_t begin = 0; !text.empty() && begin <= text.size();) {
    const size_t end = std::min(text.find(',', begin), text.size());
    const std::optional<char> key = parse_detach_key(text.substr(begin, end - begin));
    if (!key || text.size() > kMaxDetachKeysText) {
      return invalid_argument("Invalid detach keys (" +
                              std::string(text.substr(0, kMaxDetachKeysText)) +
                              ") provided: expected a list such as ctrl-p,ctrl-q");
    }
    keys += *key;
    begin = end + 1;
  }
  return keys;
}

DetachScanner::DetachScanner(std::string keys)
    : keys_(keys.empty() ? "\x10\x11" : std::move(keys)) {}

bool DetachScanner::scan(std::string_view input, std::string& out) {
  for (const char c : input) {
    held_ += c;
    while (!keys_.starts_with(held_)) {
      out += held_.front();
      held_.erase(0, 1);
    }
    if (held_.size() == keys_.size()) return true;
  }
  return false;
}

}  // namespace shoal::api::docker
