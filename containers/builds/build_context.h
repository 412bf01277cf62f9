// Extracts the context of a build, which may be malformed, huge or endless.
//
// Thread rule: any thread that may block.
#pragma once

#include <chrono>
#include <stop_token>
#include <string>

#include "base/types/result.h"
#include "base/types/time.h"

namespace shoal::worker {

struct ContextLimits {
  // This bounds both the archive and its files. A context also gets at most half of the free space.
  uint64_t bytes = 16ULL << 30;
  uint64_t files = 1'000'000;
  Duration time = std::chrono::hours(1);
};

// Extracts the tar archive in the file or pipe `path` into the new `directory`. Fails with
// kInvalidArgument if the archive is damaged or exceeds a limit.
Status extract_context(const std::string& path, const std::string& directory,
                       const ContextLimits& limits, const std::stop_token& stop);

// Reads a regular file of at most 1 MiB. No link leads out of the context. Fails with kNotFound or
// kInvalidArgument.
Result<std::string> read_context_file(const std::string& directory, const std::string& name);

// Returns a digest of the names, modes and contents of the files at `path`. As in Docker, their
// times do not count. No link leads out of the context.
Result<std::string> digest_context_files(const std::string& directory, const std::string& path,
                                         const std::stop_token& stop);

}  // namespace shoal::worker
