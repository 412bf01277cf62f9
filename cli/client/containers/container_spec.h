// From the flags of `run` and `create` to what the daemon is asked for.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "cli/commands/container_commands.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

// kInvalidArgument: what cannot be read, with an example of what can. Reads --env-file, and the
// environment for variables that are given without a value.
Result<containers::ContainerSpec> container_spec(const RunFlags& flags,
                                                 std::vector<std::string>& warnings);

// "100", of --tail; nothing: "all".
Result<std::optional<uint64_t>> parse_tail(const std::string& text);

}  // namespace shoal::cli
