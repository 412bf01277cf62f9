// Reads the parts of a bug report that do not need the daemon: the kernel's network state and the
// journal. It runs ip, bridge, nft and journalctl, and changes nothing.
#pragma once

#include <string>
#include <vector>

#include "diagnose/bugreport/archive.h"
#include "diagnose/bugreport/redactor.h"

namespace shoal::diagnose::bugreport {

// Returns the state of this namespace and of the overlay namespaces in `run_dir`, and gives
// `redactor` the names of their links. It starts no program after 20 seconds.
std::vector<ReportFile> read_kernel_state(const std::string& run_dir, Redactor& redactor);

// Returns the end of the journal of shoald.service, not redacted.
Result<std::string> read_journal();

// Returns `text` with only the characters that are safe in a file name.
std::string file_name_of(std::string text);

}  // namespace shoal::diagnose::bugreport
