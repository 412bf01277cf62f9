// Checks the arguments before CLI11 parses them, because CLI11 misreads some forms without an
// error. It reads "" as the number 0 and "--force=0x" as false. It takes the next argument as the
// value of
// "--name=", and it keeps the equals sign of "-u=root".
#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal::cli {

// Returns `arguments` in a form that CLI11 reads as Docker would. The error names the argument that
// is not a boolean, not a number or not UTF-8. Names of local files may have any encoding. Unknown
// options and commands are left for CLI11 to report. After "--", the command's positionals are
// set up to take any word.
Result<std::vector<std::string>> checked_arguments(CLI::App& app,
                                                   const std::vector<std::string>& arguments);

// Returns the first argument after the global flags, or an empty string.
std::string leading_command(const std::vector<std::string>& arguments);

}  // namespace shoal::cli
