#include "api/docker/http/target.h"

#include <algorithm>
#include <climits>

#include "api/docker/exchange.h"
#include "api/http/text.h"
#include "base/types/number.h"

namespace shoal::api::docker {
namespace {

using http::percent_decode;
using http::take_until;

int take_version_number(std::string_view& version) {
  const std::string_view digits = take_until(version, '.');
  return digits.empty() ? 0 : parse_number<int>(digits).value_or(INT_MAX);
}

// Removes the version prefix from `path`.
Result<int> take_api_version(std::string& path) {
  const size_t end = path.find_first_not_of("0123456789.", 2);
  if (!path.starts_with("/v") || end == 2 || end == std::string::npos || path[end] != '/') {
    return kNewestApiVersion;
  }
  const std::string text = path.substr(2, end - 2);
  path.erase(0, end);
  std::string_view rest = text;
  const int major = take_version_number(rest);
  const int minor = take_version_number(rest);
  if (std::pair(major, minor) > std::pair(1, kNewestApiVersion)) {
    return invalid_argument("client version " + excerpt(text) +
                            " is too new. Maximum supported API version is 1." +
                            std::to_string(kNewestApiVersion));
  }
  if (std::pair(major, minor) < std::pair(1, kOldestApiVersion)) {
    return invalid_argument(
        "client version " + excerpt(text) + " is too old. Minimum supported API version is 1." +
        std::to_string(kOldestApiVersion) + ", please upgrade your client to a newer version");
  }
  return minor;
}

}  // namespace

Result<Target> parse_target(std::string_view text) {
  std::string_view path = take_until(text, '?');
  // A proxy may send the absolute form (RFC 9112, section 3.2.2).
  if (const size_t scheme = path.find("://");
      !path.starts_with('/') && scheme != std::string_view::npos) {
    const size_t slash = path.find('/', scheme + 3);
    path = slash == std::string_view::npos ? "/" : path.substr(slash);
  }
  if (!path.starts_with('/')) {
    return invalid_argument("invalid URL: \"" + excerpt(path) + "\" does not begin with a slash");
  }
  Target target;
  target.path = SHOAL_TRY(percent_decode(path, false));
  // Docker lists container names with a leading slash, and clients put them into paths unchanged.
  const auto repeated =
      std::ranges::unique(target.path, [](char a, char b) { return a == '/' && b == '/'; });
  target.path.erase(repeated.begin(), repeated.end());
  target.has_padded_version = target.path.starts_with("/v1.0");
  target.api_version = SHOAL_TRY(take_api_version(target.path));
  target.query = SHOAL_TRY(http::parse_query(text));
  return target;
}

}  // namespace shoal::api::docker
