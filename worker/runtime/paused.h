// The error for what a paused container cannot do.
#pragma once

#include <string>
#include <string_view>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// `action` is a verb such as "exec" or "attach". The wording is Docker's.
inline Status require_unpaused(const containers::Container& container, std::string_view action) {
  if (!container.status().paused()) return ok_status();
  return conflict("Container " + container.spec().name() +
                  " is paused, unpause the container before " + std::string(action));
}

}  // namespace shoal::worker
