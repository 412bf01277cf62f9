// The template of `--log-opt tag`. It has the fields and methods of Docker's logger.Info. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal {

struct LogTagValues {
  std::string id;
  std::string name;
  std::string image_id;  // "sha256:..."
  std::string image_name;
  std::string hostname{};  // of the host
  std::vector<std::string> command{};
  std::string created{};
  std::vector<std::string> env{};
  std::map<std::string, std::string> labels{};
  std::map<std::string, std::string> options{};
  std::map<std::string, std::string>
      attributes{};  // the labels and variables that the options select
};

Result<std::string> expand_log_tag(const std::string& tag, const LogTagValues& values);

// Fails with kInvalidArgument when the template is too long or cannot be expanded.
Status check_log_tag(const std::string& tag);

// Returns "KEY=VALUE,KEY=VALUE", escaped as in a URL's query, which `logs --details` prints.
std::string format_log_details(const std::map<std::string, std::string>& attributes);

}  // namespace shoal
