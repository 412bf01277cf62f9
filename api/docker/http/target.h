// Parses a request's target into the API version, the path and the query.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/types/result.h"

namespace shoal::api::docker {

// All text is decoded, is valid UTF-8 and has no null bytes.
struct Target {
  int api_version = 0;  // N of the prefix /v1.N, or the newest version
  std::string path;     // without that prefix
  std::vector<std::pair<std::string, std::string>> query;
  bool has_padded_version = false;  // N has a leading zero.
};

// Returns kInvalidArgument for a malformed target and for an unsupported API version.
Result<Target> parse_target(std::string_view text);

}  // namespace shoal::api::docker
