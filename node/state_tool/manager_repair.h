// The commands of shoal-state that deal with a manager's damaged or superseded state. Each returns
// the text to print.
#pragma once

#include <string>

#include "base/types/result.h"
#include "node/state_tool/inspect.h"

namespace shoal::node {

// Sets the manager's directory aside, and changes nothing else. The node then starts as a manager
// without state. Fails with kConflict while shoald runs.
Result<std::string> reset_manager(const std::string& state_dir);

// Writes the state in `directory` to the new backup file `file`.
Result<std::string> back_up_superseded(const std::string& directory, const std::string& file,
                                       const AskKey& ask);

}  // namespace shoal::node
