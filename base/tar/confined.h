// File access below a root directory whose content is hostile and may change at any moment.
//
// The kernel resolves every path (openat2), so no link or rename can lead out of the root. Files
// are first opened with O_PATH, and only regular files and directories are ever opened for real.
//
// Thread rule: any thread. The calls block.
#pragma once

#include <dirent.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::tar {

// Each level of a tree holds a descriptor while the tree is read or written.
inline constexpr size_t kMaxDepth = 256;
inline constexpr size_t kMaxPathBytes = 4096;

enum class Links : uint8_t {
  kInRoot,    // Links resolve as if the root were "/".
  kNone,      // A link before the last component fails with ELOOP.
  kNoMounts,  // As kNone, and a mount point fails with EXDEV.
};

// Returns an invalid descriptor and sets errno on failure.
UniqueFd open_confined(int root, const std::string& path, int flags, Links links);
// Returns a path that names the open file itself, whatever happens to its name.
std::string descriptor_path(int file);

// Returns "cannot ACTION PATH: REASON" for errno, in the class that fits it.
Error file_error(std::string_view action, std::string_view path);
// Returns the path in quotes, shortened and with control characters escaped.
std::string quote_path(std::string_view path);

// Returns true for proc, sysfs and the like, where reading or writing a file acts on the host.
bool is_kernel_interface(int file);

// Returns the components other than "" and ".".
std::vector<std::string> split_path(std::string_view path);

// A source or destination of a copy, by Docker's rules.
struct CopyPath {
  // A relative path starts at "/", and ".." is resolved without looking at links.
  static CopyPath parse(std::string_view path);

  std::string clean;          // absolute
  std::string name;           // the last component, "." after a trailing "/.", or "/" for the root
  bool is_directory = false;  // The path ends with "/" or "/.", so it must be a directory.
};

Result<std::string> read_link(int link, std::string_view path);
// Returns the absolute path without links that `path` means in `root`. It need not exist.
Result<std::string> resolve_links(int root, std::string_view path);

// Reads a directory in sorted batches, so that a huge directory costs no more than a small one.
class DirectoryReader {
 public:
  // `directory` may have been opened with O_PATH. `path` is for error messages.
  static Result<DirectoryReader> open(int directory, std::string path);

  // Returns no names at the end.
  Result<std::vector<std::string>> next();

 private:
  DirectoryReader(DIR* stream, std::string path)
      : stream_(stream, closedir), path_(std::move(path)) {}

  std::unique_ptr<DIR, int (*)(DIR*)> stream_;
  std::string path_;
};

// Calls `Status visit(const std::string& name)` for each entry, until one call fails.
template <typename Visit>
Status for_each_name(int directory, const std::string& path, const Visit& visit) {
  DirectoryReader reader = SHOAL_TRY(DirectoryReader::open(directory, path));
  while (true) {
    const std::vector<std::string> names = SHOAL_TRY(reader.next());
    if (names.empty()) return ok_status();
    for (const std::string& name : names) SHOAL_TRY(visit(name));
  }
}

}  // namespace shoal::tar
