// Parsers for the values of container flags that have a syntax of their own.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal {

// "nofile=1024:2048", "nofile=1024"
Result<containers::Ulimit> parse_ulimit(const std::string& text);
// "no", "always", "unless-stopped", "on-failure:3"
Status add_restart(const std::string& text, containers::ContainerSpec& spec);
// KEY without a value is that of this process; unset there, it is left out.
Status add_env(const std::vector<std::string>& variables,
               google::protobuf::RepeatedPtrField<std::string>& to);
// Keeps only the last variable of each name.
void drop_overridden_env(google::protobuf::RepeatedPtrField<std::string>& env);

}  // namespace shoal
