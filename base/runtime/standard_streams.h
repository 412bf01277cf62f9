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

// Flushes `stdout`. Once any write to it has failed, every call returns that failure. Call it
// directly after the writes, while errno still has the cause.
Status flush_standard_output();
// Records errno as such a failure, for a write that bypasses `stdout`.
void note_output_failure();

// Fails if standard output is a terminal. `content` names the data, such as "a backup".
Status check_output_is_redirected(const std::string& content);
// If standard output is a regular file, only its owner can read it afterwards, and it is synced.
Status write_secret_output(std::string_view content);

}  // namespace shoal
