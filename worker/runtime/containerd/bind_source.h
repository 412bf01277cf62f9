// The check that a bind mount's source exists, which a task makes earlier than a container does.
#pragma once

#include <filesystem>
#include <string>

#include "base/types/result.h"

namespace shoal::worker {

inline Status check_bind_source(const std::string& source) {
  std::error_code error;
  if (std::filesystem::exists(source, error)) return ok_status();
  return invalid_argument(
      "invalid mount config for type \"bind\": bind source path does not exist: " + source);
}

}  // namespace shoal::worker
