// Parses the query parameters and headers that have a syntax of their own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/types/result.h"

namespace shoal::api::docker {

bool parse_query_bool(std::string_view text);
// Converts "SECONDS[.FRACTION]" to nanoseconds. Times beyond the range of the result saturate.
std::optional<int64_t> parse_query_time(std::string_view text);

// Returns keys and values from {"label":{"a=b":true}} or {"label":["a=b"]}.
Result<std::vector<std::pair<std::string, std::string>>> parse_filters(std::string_view text);

struct RegistryLogin {
  std::string username;
  std::string password;
  std::string identity_token;
  std::string server;
};

// Decodes X-Registry-Auth. As in Docker, a malformed header counts as one without credentials.
Result<RegistryLogin> parse_registry_auth(std::string_view header);

}  // namespace shoal::api::docker
