// Reads the content of Swarm's secrets, and compares secrets and configs with Shoal's.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/migrate/migration.h"

namespace shoal::cli::migrate {

using Files = std::vector<const Value*>;  // of the Swarm

// Passes each secret's content to `take`, in base64. It also removes what a killed call has left.
Status read_secrets(Migration& migration, const Files& secrets,
                    const std::function<Status(const Value&, const std::string&)>& take);

// Returns the files whose namesake in Shoal has other content. Labels cannot show that, because a
// deployment replaces them. Secrets that Swarm cannot return are left out.
Result<Files> differing_files(Migration& migration, const FileKind& kind, Files files);

// Returns a refusal for each file with which the services would start on other content.
Result<std::vector<std::string>> check_file_contents(Migration& migration, const Group& services,
                                                     bool back);

}  // namespace shoal::cli::migrate
