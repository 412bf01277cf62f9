#include "base/runtime/file_tree.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cmath>
#include <cstring>
#include <filesystem>
#include <limits>
#include <thread>
#include <vector>

#include "base/runtime/files.h"

namespace shoal {
namespace {

namespace fs = std::filesystem;

constexpr uint64_t kBlockBytes = 512;

template <typename Time>
int64_t in_nanoseconds(const Time& time) {
  constexpr int64_t kPerSecond = 1'000'000'000;
  constexpr int64_t kMaxSeconds = std::numeric_limits<int64_t>::max() / kPerSecond - 1;
  return std::clamp<int64_t>(time.tv_sec, 0, kMaxSeconds) * kPerSecond + time.tv_nsec;
}

int64_t time_of(clockid_t clock) {
  timespec time{};
  clock_gettime(clock, &time);
  return in_nanoseconds(time);
}

Error unreadable(const std::string& path, int number) {
  return internal_error("cannot read " + path + ": " + std::strerror(number));
}

// nginx and PostgreSQL keep such small files while they run, and write them again at each start.
bool is_content(const std::string& path, const struct stat& file) {
  constexpr off_t kMaxPidFileBytes = 256;
  const bool names_process = path.ends_with(".pid") || path.ends_with(".lock");
  return S_ISREG(file.st_mode) && file.st_size > (names_process ? kMaxPidFileBytes : 0);
}

// A directory's times are left out, so that a temporary file leaves no trace.
uint64_t hash_of_entry(std::string text, const struct stat& file, int64_t time) {
  const bool is_directory = S_ISDIR(file.st_mode);
  for (const int64_t number : {int64_t{file.st_mode}, int64_t{file.st_uid}, int64_t{file.st_gid},
                               is_directory ? 0 : int64_t{file.st_size}, is_directory ? 0 : time}) {
    text += " " + std::to_string(number);
  }
  // The hashes are stored, so this function (FNV-1a) must not change. The final mix keeps two
  // small changes from cancelling each other in the sum.
  uint64_t hash = 0xcbf29ce484222325;
  for (const char c : text) hash = (hash ^ static_cast<uint8_t>(c)) * 0x100000001b3;
  hash = (hash ^ (hash >> 30)) * 0xbf58476d1ce4e5b9;
  return hash ^ (hash >> 27);
}

std::string identity_in(const struct statx& file) {
  const int64_t created = (file.stx_mask & STATX_BTIME) != 0 ? in_nanoseconds(file.stx_btime) : 0;
  return std::to_string(file.stx_ino) + "-" + std::to_string(created);
}

}  // namespace

std::string file_identity(const std::string& path) {
  struct statx file{};
  const bool found = statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_BTIME, &file) == 0;
  return found ? identity_in(file) : "";
}

Result<FileTree> scan_tree(const std::string& path, const std::stop_token& stop) {
  FileTree tree;
  struct statx root{};
  if (statx(AT_FDCWD, path.c_str(), 0, STATX_BASIC_STATS | STATX_BTIME, &root) != 0) {
    if (errno == ENOENT) return tree;
    return unreadable(path, errno);
  }
  if ((root.stx_mask & STATX_BTIME) != 0) tree.created = in_nanoseconds(root.stx_btime);
  tree.identity = identity_in(root);
  tree.changed = in_nanoseconds(root.stx_ctime);
  double inodes = 0;
  std::vector<std::string> pending = {path};
  while (!pending.empty()) {
    if (stop.stop_requested()) return unavailable("the scan of " + path + " was canceled");
    const std::string directory = std::move(pending.back());
    pending.pop_back();
    std::error_code error;
    for (fs::directory_iterator entry(directory, error), end; !error && entry != end;
         entry.increment(error)) {
      const std::string& name = entry->path().native();
      struct stat file{};
      if (lstat(name.c_str(), &file) != 0) {
        if (errno == ENOENT) continue;
        return unreadable(name, errno);
      }
      if (S_ISDIR(file.st_mode)) pending.push_back(name);
      const uint64_t links = S_ISDIR(file.st_mode) ? 1 : std::max<uint64_t>(file.st_nlink, 1);
      inodes += 1 / static_cast<double>(links);
      tree.bytes += static_cast<uint64_t>(file.st_blocks) * kBlockBytes / links;
      // A sum does not depend on the order of the entries.
      const std::string relative = name.substr(path.size());
      tree.fingerprint += hash_of_entry(relative, file, in_nanoseconds(file.st_ctim));
      // No archive has sockets, and some file systems keep only whole seconds.
      if (!S_ISSOCK(file.st_mode)) tree.listing += hash_of_entry(relative, file, file.st_mtime);
      tree.has_content = tree.has_content || is_content(name, file);
      tree.changed = std::max(tree.changed, in_nanoseconds(file.st_ctim));
      const int64_t modified = in_nanoseconds(file.st_mtim);
      if (modified > tree.modified && modified <= time_of(CLOCK_REALTIME)) tree.modified = modified;
    }
    if (error && error.value() != ENOENT && error.value() != ENOTDIR) {
      return unreadable(directory, error.value());
    }
  }
  tree.inodes = static_cast<uint64_t>(std::ceil(inodes));
  return tree;
}

void wait_for_next_tick(const FileTree& tree) {
  constexpr int kMaxMilliseconds = 20;  // two ticks at the lowest rate
  for (int i = 0; i < kMaxMilliseconds && time_of(CLOCK_REALTIME_COARSE) <= tree.changed; ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

Result<FreeSpace> free_space(const std::string& path) {
  fs::path present = path;
  while (!may_exist(present) && present.has_relative_path()) present = present.parent_path();
  struct statvfs found{};
  if (statvfs(present.c_str(), &found) != 0) return unreadable(present.native(), errno);
  if ((found.f_flag & ST_RDONLY) != 0) return FreeSpace();
  // Btrfs has no fixed number of inodes, and reports none.
  return FreeSpace{found.f_bavail * found.f_frsize,
                   found.f_files == 0 ? std::numeric_limits<uint32_t>::max() : found.f_favail,
                   found.f_fsid};
}

Status rename_durably(const std::string& from, const std::string& to) {
  if (rename(from.c_str(), to.c_str()) == 0) return sync_directory_of(to);
  const std::string reason = std::strerror(errno);
  return internal_error("cannot rename " + from + " to " + to + ": " + reason);
}

bool may_exist(const std::string& path) {
  struct stat found{};
  return lstat(path.c_str(), &found) == 0 || errno != ENOENT;
}

bool is_placeholder_file(const std::string& name) {
  return name == ".gitkeep" || name == ".gitignore" || name == ".keep" || name == "lost+found";
}

}  // namespace shoal
