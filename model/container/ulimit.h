// Checks a resource limit, for a container and for the daemon's defaults. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "base/types/result.h"

namespace shoal {

// `name` is that of getrlimit(2) in lower case, such as "nofile". A limit of -1 is unlimited.
Status check_ulimit(const std::string& name, int64_t soft, int64_t hard);

}  // namespace shoal
