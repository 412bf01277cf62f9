// Compares a path on one machine with the same path on another, for `shoal -H ... deploy`.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal::cli::migrate {

// Returns an entry for each file and symbolic link at or below `path`, with its name and a digest.
// It omits placeholders, .git and what it may not read. Above 16 MiB, only a file's size counts.
// Fails if the entries would not fit into a step, or would take long to compute.
Result<std::vector<std::string>> list_for_comparison(const std::string& path);

// Returns the path of a file that differs from its entry or is missing, or "". With `exact`, a file
// without an entry counts too.
std::string first_different_file(const std::string& path, const std::vector<std::string>& entries,
                                 bool exact);

}  // namespace shoal::cli::migrate
