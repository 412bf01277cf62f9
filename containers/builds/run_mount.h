// Reads the value of `RUN --mount` by the rules of Docker's BuildKit. No I/O.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal::worker {

// buildah only sees a placeholder for each mount, at this path followed by the mount's name().
// build_runtime.h replaces it.
inline constexpr char kMountPlaceholder[] = "/dev/.shoal-mount-";

enum class CacheSharing { kShared, kPrivate, kLocked };  // The strictest comes last.

struct RunMount {
  std::string type = "bind";  // or cache, tmpfs, secret, ssh
  std::string from;           // a stage or an image; empty: the context, or an empty cache
  std::string source;
  std::string target;  // It may be relative to the working directory.
  bool read_only = false;
  int64_t size = 0;  // of a tmpfs, in bytes; 0: the kernel's default

  // For a cache:
  std::string id;
  CacheSharing sharing = CacheSharing::kShared;
  uint32_t mode = 0755;
  uint32_t uid = 0;
  uint32_t gid = 0;

  std::string text;  // the options with their variables expanded, which parse to the same mount

  // Differs between mounts that differ, and is a valid file name.
  std::string name() const;
};

using ExpandValue = std::function<Result<std::string>(const std::string&)>;

// Fails with kInvalidArgument for a mount that Docker refuses or that Shoal cannot provide.
Result<RunMount> parse_run_mount(std::string_view options, const ExpandValue& expand = {});

// Returns 32 hexadecimal digits of the SHA-256 of `text`.
std::string build_key_of(std::string_view text);

}  // namespace shoal::worker
