// What may be written of secrets and configs, and of how tasks have them. As rules.h.
#pragma once

#include "base/template/template.h"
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
// A relative target of a secret is in /run/secrets, and that of a config in /.
std::string absolute_target(FileKind kind, const std::string& target);
// For a file with a template driver. Applying a command must not depend on the result, because a
// later version may parse more. The error quotes the data only of a config.
Result<gotemplate::Template> parse_file_template(const TaskFile& file);

}  // namespace shoal::manager
