// The resources of a host without which it cannot start a thread or a process.
#pragma once

#include <cstdint>

namespace shoal {

enum class Shortage : uint8_t { kDisk, kFiles, kProcesses };

// Returns the code of the health warning.
constexpr const char* warning_code_of(Shortage shortage) {
  if (shortage == Shortage::kDisk) return "disk-full";
  return shortage == Shortage::kFiles ? "open-files-limit" : "process-limit";
}

}  // namespace shoal
