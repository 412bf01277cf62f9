#include "node/config/toml_limits.h"

#include <algorithm>
#include <string>

namespace shoal::node {
namespace {

// Returns the offset of the last character of the string that starts at `start`.
size_t toml_string_end(std::string_view text, size_t start) {
  const char quote = text[start];
  const std::string triple(3, quote);
  const bool multiline = text.substr(start).starts_with(triple);
  for (size_t at = start + (multiline ? 3 : 1); at < text.size(); ++at) {
    if (text[at] == '\\' && quote == '"') {
      ++at;
    } else if (!multiline && (text[at] == quote || text[at] == '\n')) {
      return at;
    } else if (text.substr(at).starts_with(triple)) {
      // Up to two more quotes belong to the string.
      return std::min(text.find_first_not_of(quote, at), text.size()) - 1;
    }
  }
  return text.size();
}

}  // namespace

Status check_toml_limits(std::string_view text) {
  int brackets = 0;
  int dots = 0;
  int keys = 0;
  for (size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"' || c == '\'') at = toml_string_end(text, at);
    if (c == '#') at = std::min(text.find('\n', at), text.size()) - 1;
    if (c == '[' || c == '{') ++brackets;
    if (c == ']' || c == '}') brackets = std::max(0, brackets - 1);
    if (c == '.') ++dots;
    if (c == '\n' || c == '=' || c == ',') dots = 0;
    if (c == '.' || c == '=' || c == '[') ++keys;
    if (brackets + dots <= kMaxConfigDepth && keys <= kMaxTomlKeys) continue;
    const auto line = std::ranges::count(text.substr(0, at), '\n') + 1;
    const std::string problem =
        keys > kMaxTomlKeys
            ? "the file has too many keys: the limit is " + std::to_string(kMaxTomlKeys)
            : "nested too deep: the limit is " + std::to_string(kMaxConfigDepth) + " levels";
    return invalid_argument("line " + std::to_string(line) + ": " + problem);
  }
  return ok_status();
}

}  // namespace shoal::node
