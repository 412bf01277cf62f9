// Measures a volume's directory.
//
// Thread rule: any thread that may block.
#pragma once

#include <cstdint>
#include <stop_token>
#include <string>

#include "base/types/result.h"

namespace shoal::worker {

// Sums the sizes of the files below `path`, and counts a file with several hard links once. It
// follows no link, stays on one file system, and skips the files that disappear meanwhile.
Result<uint64_t> directory_bytes(const std::string& path, const std::stop_token& stop);

}  // namespace shoal::worker
