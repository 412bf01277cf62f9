// Lets Compose read the project's files, without disturbing a later run of Compose itself.
#pragma once

#include "base/runtime/unique_fd.h"
#include "cli/compose/deployment.h"

namespace shoal::cli::compose {

// `own` has the flags before the verb. The model has the services of all profiles, if it can.
Result<deploy::Project> read_files(const Arguments& own);
// Returns the project's name as Compose chooses it without reading a file.
std::string name_without_files(const Arguments& own);
std::string directory_of(const Arguments& own);

// Returns an in-memory file that stays open when this process is replaced.
Result<UniqueFd> inherited_file(const std::string& content);

}  // namespace shoal::cli::compose
