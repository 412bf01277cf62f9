// The resources of a host without which it cannot start a thread or a process.
#pragma once

#include <cstdint>

#include "base/types/codes.h"

namespace shoal {

enum class Shortage : uint8_t { kDisk, kFiles, kProcesses };

// Returns the code of the health warning.
constexpr Code warning_code_of(Shortage shortage) {
  if (shortage == Shortage::kDisk) return Code::kDiskFull;
  return shortage == Shortage::kFiles ? Code::kOpenFilesLimit : Code::kProcessLimit;
}

}  // namespace shoal
