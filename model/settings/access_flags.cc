#include "model/settings/access_flags.h"

#include <boost/json/serialize.hpp>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <vector>

#include "base/codec/json.h"
#include "base/runtime/standard_streams.h"
#include "base/types/strings.h"
#include "model/settings/option_values.h"
#include "model/spec/security_options.h"

namespace shoal {

Result<containers::Device> parse_device(const std::string& text) {
  std::vector<std::string_view> parts = split(text, ':');
  if (parts.size() > 3 || parts.back().empty()) {
    return invalid_argument("invalid device specification \"" + text +
                            "\": expected HOST_PATH[:CONTAINER_PATH][:PERMISSIONS]");
  }
  if (parts.size() == 1 || (parts.size() == 2 && parts[1].find('/') == std::string::npos)) {
    parts.insert(parts.begin(), std::string_view(parts[0]));
  }
  containers::Device device;
  device.set_host_path(std::string(parts[0]));
  device.set_container_path(std::string(parts[1]));
  device.set_permissions(std::string(parts.size() == 3 ? parts[2] : "rwm"));
  return device;
}

Result<std::string> inline_seccomp_profile(const std::string& option) {
  if (!option.starts_with("seccomp=") && !option.starts_with("seccomp:")) return option;
  const std::string path = option.substr(std::strlen("seccomp="));
  if (path == "unconfined" || path == "builtin") return option;
  const std::string context = "cannot read the seccomp profile \"" + path + "\": ";
  std::string text(kMaxSeccompProfile + 1, '\0');
  if (path == "-") {
    text = SHOAL_TRY(read_standard_input(kMaxSeccompProfile));
  } else {
    std::ifstream file(path, std::ios::binary);
    if (file) file.read(text.data(), static_cast<std::streamsize>(text.size()));
    if (!file.is_open() || file.bad()) return invalid_argument(context + std::strerror(errno));
    text.resize(static_cast<size_t>(file.gcount()));
  }
  if (text.size() > kMaxSeccompProfile) {
    return invalid_argument(context + "it is larger than " + std::to_string(kMaxSeccompProfile) +
                            " bytes");
  }
  if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);  // The file has a byte order mark.
  const auto profile = parse_json(text);
  if (!profile) return invalid_argument(context + profile.error().message);
  if (!profile->is_object()) return invalid_argument(context + "expected a JSON object");
  return "seccomp=" + boost::json::serialize(*profile);
}

}  // namespace shoal
