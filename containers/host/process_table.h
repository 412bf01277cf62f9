// The arguments and the output of ps(1) for `top`. These are functions of their arguments.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "proto/container_control.pb.h"

namespace shoal::worker {

// Splits the caller's text into arguments for ps, which runs without a shell. Fails with
// kInvalidArgument for characters that no option needs, and if another column is titled PID.
Result<std::vector<std::string>> ps_arguments(std::string_view text);

// Keeps the rows of the given processes and of their threads. The last column may contain spaces.
// Fails with kInvalidArgument if there is no PID column.
Result<containers::TopResponse> parse_ps_output(std::string_view output,
                                                const std::set<uint32_t>& pids);

}  // namespace shoal::worker
