// From the flags of `run` and `create` to what the daemon is asked for.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/types/result.h"
#include "cli/commands/container_commands.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

// kInvalidArgument: what cannot be read, with an example of what can. Reads --env-file, and the
// environment for variables that are given without a value.
Result<containers::ContainerSpec> container_spec(const RunFlags& flags);

// "100", of --tail; nothing: "all".
Result<std::optional<uint64_t>> parse_tail(const std::string& text);
// "nofile=1024:2048", "nofile=1024"
Result<containers::Ulimit> parse_ulimit(const std::string& text);
// max-size=10m, max-file=3
Status add_log_options(const std::map<std::string, std::string>& options,
                       containers::ContainerSpec& spec);
// What is not said stays as it is.
Status add_health(const HealthFlags& flags, containers::Health& health);
// KEY without a value is that of this process; unset there, it is left out.
Status add_env(const std::vector<std::string>& variables,
               google::protobuf::RepeatedPtrField<std::string>& to);

}  // namespace shoal::cli
