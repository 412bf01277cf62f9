#include "model/settings/option_values.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <optional>

namespace shoal {
namespace {

constexpr double kNanosPerCpu = 1e9;

// Removes the first field and its comma from `rest`. Returns nothing if its quotes are malformed.
std::optional<std::string> next_field(std::string_view& rest) {
  std::string field;
  if (!rest.starts_with('"')) {
    field = rest.substr(0, rest.find(','));
    rest.remove_prefix(field.size());
  }
  while (rest.starts_with('"')) {
    const size_t close = rest.find('"', 1);
    if (close == rest.npos) return std::nullopt;
    field += rest.substr(1, close - 1);
    rest.remove_prefix(close + 1);
    if (rest.starts_with('"')) field += '"';  // Two quotes in a row stand for one.
  }
  if (rest.empty()) return field;
  if (rest.front() != ',') return std::nullopt;
  rest.remove_prefix(1);
  return field;
}

}  // namespace

Result<int64_t> parse_cpus(const std::string& flag, const std::string& text) {
  char* end = nullptr;
  const double cpus = strtod(text.c_str(), &end);
  if (text.empty() || *end != '\0' || !(cpus >= 0.01) || cpus > 10'000) {
    return invalid_argument("invalid argument \"" + text + "\" for " + flag +
                            ": expected a number of CPUs from 0.01 to 10000, such as 1.5");
  }
  return std::llround(cpus * kNanosPerCpu);
}

Status for_each_field(std::string_view text, std::string_view expected, const TakeField& take,
                      std::initializer_list<std::string_view> switches) {
  for (std::string_view rest = text; !rest.empty();) {
    const std::optional<std::string> field = next_field(rest);
    if (!field) {
      return invalid_argument("invalid quotes in " + std::string(text) +
                              ": put double quotes around a whole KEY=VALUE field");
    }
    const size_t equals = field->find('=');
    const std::string key = to_lowercase(field->substr(0, equals));
    bool valid = false;
    if (equals != std::string::npos) {
      valid = SHOAL_TRY(take(key, field->substr(equals + 1)));
    } else if (std::ranges::find(switches, key) != switches.end()) {
      valid = SHOAL_TRY(take(key, "true"));
    }
    if (valid) continue;
    return invalid_argument("invalid field \"" + *field + "\" in \"" + std::string(text) +
                            "\": " + std::string(expected));
  }
  return ok_status();
}

Result<std::vector<std::string>> split_shell_words(const std::string& text) {
  std::vector<std::string> out;
  char quote = 0;
  bool inside = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (quote == 0 && (c == ' ' || c == '\t' || c == '\n')) {
      inside = false;
      continue;
    }
    if (!inside) out.emplace_back();
    inside = true;
    if (quote == 0 && (c == '"' || c == '\'')) {
      quote = c;
    } else if (c == quote) {
      quote = 0;
    } else if (c == '\\' && quote != '\'' && i + 1 < text.size()) {
      out.back() += text[++i];
    } else {
      out.back() += c;
    }
  }
  if (quote != 0) return invalid_argument("missing closing quote in " + text);
  return out;
}

}  // namespace shoal
