#include "model/settings/pair_file.h"

#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>

#include "base/codec/unicode.h"
#include "base/runtime/standard_streams.h"
#include "base/types/strings.h"
#include "model/quote.h"
#include "model/settings/option_values.h"

namespace shoal {
namespace {

// The daemon accepts no larger request.
constexpr size_t kMaxPairFileBytes = 4U << 20;

}  // namespace

Result<std::vector<std::string>> parse_pair_file(std::string_view bytes) {
  const std::string text = SHOAL_TRY(decode_text_file(bytes));
  std::vector<std::string> pairs;
  size_t number = 0;
  for (const std::string_view typed : split(text, '\n')) {
    ++number;
    const std::string_view line = skip_space(typed);
    if (line.empty() || line.starts_with('#')) continue;
    const std::string_view key = line.substr(0, line.find('='));
    const size_t space = key.find_first_of(" \t");
    if (!key.empty() && space == key.npos && trim_space(key) == key) {
      pairs.emplace_back(line);
      continue;
    }
    // Without an equals sign, the text after the space may be a secret value.
    const std::string problem =
        key.empty() ? "the name is missing"
                    : "white space follows " + quote_input(trim_space(key.substr(0, space)));
    return invalid_argument("line " + std::to_string(number) + ": " + problem +
                            ": expected KEY=VALUE without white space in the key");
  }
  return pairs;
}

Result<std::vector<std::string>> read_pair_file(const std::string& kind, const std::string& path) {
  if (path == "-") {
    auto pairs = parse_pair_file(SHOAL_TRY(read_standard_input(kMaxPairFileBytes)));
    if (!pairs) return pairs.error().wrap("invalid " + kind + " on standard input");
    return pairs;
  }
  const std::string file_name = kind + " " + path;
  std::ifstream file(path, std::ios::binary);
  if (!file) return not_found("cannot read the " + file_name + ": " + std::strerror(errno));
  std::string bytes;
  std::array<char, 16384> chunk{};
  while (file && bytes.size() <= kMaxPairFileBytes) {
    file.read(chunk.data(), chunk.size());
    bytes.append(chunk.data(), static_cast<size_t>(file.gcount()));
  }
  if (file.bad()) {
    return invalid_argument("cannot read the " + file_name + ": " + std::strerror(errno));
  }
  if (bytes.size() > kMaxPairFileBytes) {
    return invalid_argument("the " + file_name + " is too large: the limit is 4 MiB");
  }
  auto pairs = parse_pair_file(bytes);
  if (!pairs) return pairs.error().wrap("invalid " + file_name);
  return pairs;
}

}  // namespace shoal
