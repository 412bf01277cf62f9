// What may be written of secrets and configs, and of how tasks have them. As rules.h.
#pragma once

#include "base/types/result.h"
#include "model/files.h"

namespace shoal::manager {

// Docker's bounds, bytes. One raft entry has the whole file (raft/types.h: 1.5 MiB).
inline constexpr size_t kMaxSecret = 500U << 10;
inline constexpr size_t kMaxConfig = 1000U << 10;
inline constexpr size_t kMaxFileName = 64;
inline constexpr size_t kMaxTarget = 4096;    // a path: PATH_MAX
inline constexpr size_t kMostFileUses = 256;  // of one service: each is a mount
// Of all together, bytes: they are in the memory of every manager, and in every backup.
inline constexpr size_t kMostFileBytes = 64U << 20;

// kInvalidArgument with the rule in it, never with the data.
Status check_file(const TaskFile& file);
// Targets: absolute, of plain names, each once.
Status check_file_uses(const std::vector<FileUse>& uses);

}  // namespace shoal::manager
