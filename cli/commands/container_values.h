// Parsers for the values of container flags that have a syntax of their own.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

// "nofile=1024:2048", "nofile=1024"
Result<containers::Ulimit> parse_ulimit(const std::string& text);
// "no", "always", "unless-stopped", "on-failure:3"
Status add_restart(const std::string& text, containers::ContainerSpec& spec);
// KEY without a value is that of this process; unset there, it is left out.
Status add_env(const std::vector<std::string>& variables,
               google::protobuf::RepeatedPtrField<std::string>& to);
// Returns the lines of an --env-file, without comments and blank lines.
Result<std::vector<std::string>> read_env_file(const std::string& path);

}  // namespace shoal::cli
