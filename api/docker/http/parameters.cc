#include "api/docker/http/parameters.h"

#include <algorithm>

#include "api/docker/json_input.h"
#include "api/http/text.h"
#include "base/codec/unicode.h"
#include "base/types/number.h"

namespace shoal::api::docker {

bool parse_query_bool(std::string_view text) {
  const std::string_view word = trim_space(text);
  return std::ranges::none_of(
      std::initializer_list<std::string_view>{"", "0", "no", "false", "none"},
      [word](std::string_view no) { return equal_ignoring_case(word, no); });
}

std::optional<int64_t> parse_query_time(std::string_view text) {
  constexpr int64_t kSecond = 1'000'000'000;
  constexpr size_t kFractionDigits = 9;
  const size_t point = text.find('.');
  const std::optional<int64_t> seconds = parse_number<int64_t>(text.substr(0, point));
  std::string fraction(point == std::string_view::npos ? "" : text.substr(point + 1));
  if (!seconds || fraction.find_first_not_of("0123456789") != std::string::npos) {
    return std::nullopt;
  }
  if (*seconds >= INT64_MAX / kSecond) return INT64_MAX;
  // Go clients write a time that is not set as the year 1.
  if (*seconds <= INT64_MIN / kSecond) return 0;
  fraction.resize(kFractionDigits, '0');
  return *seconds * kSecond + parse_number<int64_t>(fraction).value_or(0);
}

Result<std::vector<std::pair<std::string, std::string>>> parse_filters(std::string_view text) {
  // Every value gets a copy of its key.
  constexpr size_t kMaxKeyBytes = 64;
  const Result<JsonInput> document = JsonInput::parse(text);
  if (!document) return document.error().wrap("invalid filter");
  std::vector<std::pair<std::string, std::string>> filters;
  for (const auto& [key, values] : document->members()) {
    if (key.size() > kMaxKeyBytes) return invalid_argument("invalid filter '" + excerpt(key) + "'");
    if (values.value().as_array() != nullptr) {
      for (std::string& value : values.strings()) filters.emplace_back(key, std::move(value));
      continue;
    }
    // Docker uses every member of the set, even one whose value is false.
    for (auto& [value, flag] : values.members()) {
      flag.boolean();
      filters.emplace_back(key, std::move(value));
    }
  }
  if (const Status read = document->status(); !read) return read.error().wrap("invalid filter");
  return filters;
}

Result<RegistryLogin> parse_registry_auth(std::string_view header) {
  const Result<JsonInput> parsed = JsonInput::parse(decode_base64(header).value_or(""));
  if (!parsed) return RegistryLogin{};
  const JsonInput& auth = *parsed;
  RegistryLogin login{auth["username"].string(), auth["password"].string(),
                      auth["identitytoken"].string(), auth["serveraddress"].string()};
  // "auth" is base64 of USER:PASSWORD, as in the client's config.json.
  const std::string joined = decode_base64(auth["auth"].string()).value_or("");
  const size_t colon = joined.find(':');
  if (login.username.empty() && colon != std::string::npos && is_utf8(joined)) {
    login.username = joined.substr(0, colon);
    login.password = joined.substr(colon + 1);
  }
  const bool has_credentials =
      !login.username.empty() || !login.password.empty() || !login.identity_token.empty();
  if (!has_credentials && !auth["registrytoken"].string().empty()) {
    return invalid_argument(
        "registrytoken in X-Registry-Auth is not supported: send username and password, or "
        "identitytoken");
  }
  return has_credentials && auth.status() ? login : RegistryLogin{};
}

}  // namespace shoal::api::docker
