// On a command line, the file name "-" means standard input or standard output.
//
// Thread rule: any thread.
#pragma once

#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal {

// Fails from the second call on, because a second reader would silently get an empty file.
Status claim_standard_input();
// Claims standard input and reads all of it. Fails with kInvalidArgument beyond `max_bytes`.
Result<std::string> read_standard_input(size_t max_bytes);

// Fails if standard output is a terminal. `content` names the data, such as "a backup".
Status check_output_is_redirected(const std::string& content);
// If standard output is a regular file, only its owner can read it afterwards, and it is synced.
Status write_secret_output(std::string_view content);

}  // namespace shoal
