// The file that runc mounts where give_files() later mounts a secret or a config.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstring>
#include <string>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::worker {

// It is below the directory of the containers.
inline constexpr char kFilePlaceholder[] = "/placeholder";

// The file is empty but executable, because runc checks the container's program before the real
// file covers it. It is never replaced: the kernel would drop every mount that covers it.
inline Status make_file_placeholder(const std::string& directory) {
  constexpr mode_t kMode = 0555;
  const std::string path = directory + kFilePlaceholder;
  const UniqueFd file(open(path.c_str(), O_RDONLY | O_CREAT | O_CLOEXEC, kMode));
  if (file.valid() && fchmod(file.get(), kMode) == 0) return ok_status();
  return internal_error("cannot create " + path + ": " + std::strerror(errno));
}

}  // namespace shoal::worker
