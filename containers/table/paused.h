// The errors for what a paused or restarting container cannot do.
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

// Also refuses a container that waits for its restart.
inline Status check_responsive(const containers::Container& container, std::string_view action) {
  if (container.status().state() == containers::ContainerStatus::RESTARTING) {
    return conflict("cannot " + std::string(action) + ": container " + container.spec().name() +
                    " is restarting, wait until the container is running");
  }
  return require_unpaused(container, action);
}

}  // namespace shoal::worker
