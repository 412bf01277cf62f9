// Prepares and checks the files of `shoal stack`.
//
// It lets the output of `shoal flows --suggest` be deployed together with any stack file.
//
// Docker's stack loader refuses files whose `version` differs, and a file without one counts as
// the newest version that the client knows. No fixed text therefore fits every file. `shoal stack`
// gives the client a copy of the suggestion with the version of the first file.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"

namespace shoal::cli {

// Returns the top-level `version` of a YAML or JSON file, or an empty string if it has none.
std::string stack_file_version(std::string_view text);

// Returns nothing if `text` is not a suggestion for a stack, or already has this version.
std::optional<std::string> suggestion_with_version(std::string text, const std::string& version);

// Replaces the suggestions among the files of a `docker stack` command with copies in memory, whose
// descriptors stay open for the client. The client itself reports a file that cannot be read.
Status match_suggestion_versions(std::vector<std::string>& arguments);

// Lets the client load the files of a `docker stack deploy` without a daemon, and refuses a port
// whose address it drops (stack_ports.h). Other commands and invalid files are left to the client.
Status check_stack_ports(const std::vector<std::string>& arguments);

}  // namespace shoal::cli
