// Reads the facts about a directory tree that a migration or a move decides on. No file's content
// is read.
#pragma once

#include <cstdint>
#include <stop_token>
#include <string>

#include "base/types/result.h"

namespace shoal {

// Times are in nanoseconds since 1970.
struct FileTree {
  // This survives a rename, and differs for a directory that was removed and created again.
  std::string identity;
  // This changes with any write, because it covers each file's ctime, which no program can set.
  uint64_t fingerprint = 0;
  // This is equal for a faithful copy. It covers names, owners, modes, sizes and mtimes.
  uint64_t listing = 0;
  uint64_t bytes = 0;
  uint64_t inodes = 0;       // 0 if the directory is empty
  bool has_content = false;  // A regular file is not empty, and is no PID file or lock file.
  int64_t created = 0;       // 0 if the file system does not record it
  int64_t changed = 0;       // the latest ctime
  int64_t modified = 0;      // the latest mtime that is not in the future; a copy keeps it
};

// A missing directory counts as empty, and files may vanish during the scan.
Result<FileTree> scan_tree(const std::string& path, const std::stop_token& stop = {});
// Returns FileTree::identity without a scan, or "" if the path cannot be read.
std::string file_identity(const std::string& path);
// File times are coarse. This waits a few milliseconds, until a write would get a later ctime.
void wait_for_next_tick(const FileTree& tree);

struct FreeSpace {
  uint64_t bytes = 0;
  uint64_t inodes = 0;
  uint64_t file_system = 0;  // an ID, which may be 0
};
// The path need not exist yet.
Result<FreeSpace> free_space(const std::string& path);

Status rename_durably(const std::string& from, const std::string& to);

// A path that cannot be examined may exist.
bool may_exist(const std::string& path);
// A fresh checkout or file system has such files, like .gitkeep, in a directory without data.
bool is_placeholder_file(const std::string& name);

}  // namespace shoal
