// Parsers for --device and --security-opt. The daemon checks the values.
#pragma once

#include <string>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal {

// --device HOST_PATH[:CONTAINER_PATH][:PERMISSIONS]
Result<containers::Device> parse_device(const std::string& text);

// Replaces FILE in "seccomp=FILE" with the file's content, because the daemon may be unable to read
// the file. Returns any other option unchanged.
Result<std::string> inline_seccomp_profile(const std::string& option);

}  // namespace shoal
