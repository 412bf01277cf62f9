#include "node/storage/storage_place.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "base/runtime/file_tree.h"
#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "base/types/format.h"
#include "containers/volumes/volumes.h"
#include "node/storage/storage_archive.h"

namespace shoal::node {
namespace {

constexpr char kStagingSuffix[] = ".shoal-move";
constexpr char kStagingOwner[] = "/incomplete-copy-of-shoal-service-move";
constexpr char kStagedFiles[] = "/files";
constexpr char kStagingVerified[] = "/verified";

Error staging_error(const std::string& staging) {
  return internal_error(format("cannot write to {}: {}", staging, std::strerror(errno)));
}

// The owner's marker goes last, so that an interrupted removal can be repeated.
Status remove_staging(const std::string& staging) {
  namespace fs = std::filesystem;
  if (!may_exist(staging) || rmdir(staging.c_str()) == 0) return ok_status();
  std::error_code error;
  if (fs::is_symlink(staging, error) || !may_exist(staging + kStagingOwner)) {
    return already_exists("the copy needs the name " + staging + ", which other files have");
  }
  fs::remove(staging + kStagingVerified, error);
  if (!error) SHOAL_TRY(sync_directory_of(staging + kStagingVerified));
  if (!error) fs::remove_all(staging + kStagedFiles, error);
  if (!error) fs::remove(staging + kStagingOwner, error);
  if (!error) fs::remove(staging, error);
  if (error) return internal_error("cannot remove " + staging + ": " + error.message());
  return ok_status();
}

Status write_staging_file(const std::string& path, const std::string& content) {
  const UniqueFd file(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file.valid()) return staging_error(path);
  SHOAL_TRY(write_all(file.get(), content, path));
  if (fsync(file.get()) != 0) return staging_error(path);
  return sync_directory_of(path);
}

bool is_mount_root(const std::string& path) {
  struct statx found{};
  return statx(AT_FDCWD, path.c_str(), 0, STATX_TYPE, &found) == 0 &&
         (found.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

}  // namespace

Result<StoragePlace> StoragePlace::locate(const worker::Volumes& volumes, const std::string& name) {
  namespace fs = std::filesystem;
  StoragePlace place{name};
  const bool is_volume = !name.starts_with('/');
  if (is_volume) {
    SHOAL_TRY(check_volume_name(name));
    const Result<containers::Volume> volume = volumes.find(name);
    if (!volume && volume.error().code != ErrorClass::kNotFound) return volume.error();
    place.is_missing_volume = !volume;
    if (volume) place.labels = volume->labels();
    if (volume && (!volume->plugin().empty() || !volume->options().empty())) {
      place.problem = "its files are on a device or in a plugin";
      return place;
    }
  }
  std::error_code error;
  const fs::path path = fs::weakly_canonical(is_volume ? volumes.path_of(name) : name, error);
  if (error) return internal_error("cannot resolve " + name + ": " + error.message());
  const fs::file_status status = fs::symlink_status(path, error);
  if (fs::exists(status) && !fs::is_directory(status) && !fs::is_regular_file(status)) {
    place.problem = "it is neither a directory nor a regular file";
  } else {
    place.path = (path.has_filename() ? path : path.parent_path()).string();
  }
  return place;
}

bool StoragePlace::has_files() const {
  namespace fs = std::filesystem;
  if (path.empty() || !may_exist(path)) return false;
  std::error_code error;
  if (!fs::is_directory(path, error)) return fs::file_size(path, error) != 0;
  for (fs::directory_iterator entry(path, error), end; entry != end; entry.increment(error)) {
    if (!is_placeholder_file(entry->path().filename())) return true;
  }
  return static_cast<bool>(error);
}

Result<agent::StorageReport> StoragePlace::describe(const std::stop_token& stop) const {
  agent::StorageReport report;
  report.set_problem(problem);
  if (path.empty()) return report;
  const FreeSpace space = SHOAL_TRY(free_space(path));
  const std::string staging = path + kStagingSuffix;
  FileTree reclaimed;
  if (may_exist(staging + kStagingOwner)) reclaimed = SHOAL_TRY(scan_tree(staging, stop));
  report.set_file_system(space.file_system);
  report.set_free_bytes(space.bytes + reclaimed.bytes);
  report.set_free_inodes(space.inodes + reclaimed.inodes);
  if (!may_exist(path)) return report;
  struct stat root{};
  if (stat(path.c_str(), &root) != 0) {
    return internal_error(format("cannot read {}: {}", path, std::strerror(errno)));
  }
  const bool is_file = !S_ISDIR(root.st_mode);
  const FileTree tree = SHOAL_TRY(scan_tree(path, stop));
  wait_for_next_tick(tree);
  report.set_exists(true);
  report.set_has_files(has_files());
  report.set_bytes(is_file ? static_cast<uint64_t>(root.st_size) : tree.bytes);
  report.set_inodes(tree.inodes);
  report.set_identity(tree.identity);
  report.set_fingerprint(format("{}-{}-{}-{}-{}", tree.fingerprint, root.st_mode, root.st_uid,
                                root.st_gid, is_file ? tree.changed : 0));
  report.set_is_mount_point(is_mount_root(path));
  return report;
}

Result<std::string> StoragePlace::begin_copy(const std::string& move) const {
  const std::string staging = path + kStagingSuffix;
  SHOAL_TRY(remove_staging(staging));
  std::error_code ignored;
  std::filesystem::create_directories(std::filesystem::path(path).parent_path(), ignored);
  // No other user may reach the files before they have their owners and modes.
  if (mkdir(staging.c_str(), 0700) != 0) return staging_error(staging);
  // Otherwise every file would inherit the default ACL of the destination's parent.
  removexattr(staging.c_str(), "system.posix_acl_default");
  SHOAL_TRY(write_staging_file(staging + kStagingOwner, move));
  std::string files = staging + kStagedFiles;
  if (mkdir(files.c_str(), 0700) != 0) return staging_error(staging);
  return files;
}

Status StoragePlace::finish_copy(const agent::StorageHeader& header,
                                 const std::stop_token& stop) const {
  const std::string staging = path + kStagingSuffix;
  const std::string file = header.file_name().empty() ? "" : "/" + header.file_name();
  const std::string copy = staging + kStagedFiles + file;
  if (header.file_name().contains('/') ||
      SHOAL_TRY(storage_digest(copy, stop)) != header.digest()) {
    return internal_error("the copy differs from the original in its files or their attributes");
  }
  const UniqueFd directory(open(staging.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory.valid() || syncfs(directory.get()) != 0) return staging_error(staging);
  return write_staging_file(staging + kStagingVerified, file_identity(copy) + "\n" + file);
}

Result<StoragePlace::Received> StoragePlace::received(const std::string& move) const {
  const std::string staging = path + kStagingSuffix;
  const Result<std::string> owner = read_file(staging + kStagingOwner);
  const Result<std::string> verified = read_file(staging + kStagingVerified);
  const size_t end = verified ? verified->find('\n') : std::string::npos;
  if (path.empty() || !owner || *owner != move || end == std::string::npos) {
    return not_found("its copy is incomplete or has been removed");
  }
  return Received{staging + kStagedFiles + verified->substr(end + 1), verified->substr(0, end)};
}

Status StoragePlace::remove_copy(const std::string& move) const {
  if (path.empty()) return ok_status();
  const std::string staging = path + kStagingSuffix;
  const Result<std::string> owner = read_file(staging + kStagingOwner);
  if (!owner || (!owner->empty() && *owner != move)) return ok_status();
  return remove_staging(staging);
}

}  // namespace shoal::node
