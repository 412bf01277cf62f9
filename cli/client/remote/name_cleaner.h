// The name cleaner removes a domain's lines from /etc/hosts when this process ends, even by
// SIGKILL. It is a child in a session of its own, which waits for the end of a pipe.
#pragma once

#include <string>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::cli {

inline constexpr char kNameCleanerCommand[] = "name-cleaner";

// The child acts when the returned descriptor is closed. Start it once the link exists, because a
// refused command must not remove the names of the one that runs.
Result<UniqueFd> start_name_cleaner(const std::string& domain);

// The child's main function.
int serve_name_cleaner(const std::string& domain);

}  // namespace shoal::cli
