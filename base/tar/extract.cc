#include "base/tar/extract.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include <algorithm>
#include <cerrno>
#include <span>

#include "base/tar/confined.h"
#include "base/types/strings.h"

namespace shoal::tar {
namespace {

using Components = std::vector<std::string>;

// The padding after an archive's end marker is far smaller than this.
constexpr size_t kMaxTrailingBytes = 16U << 20;

// libarchive gives a name in the locale's encoding or in UTF-8, whichever it can.
std::string entry_text(const char* in_locale, const char* in_utf8) {
  return in_locale != nullptr ? in_locale : in_utf8 != nullptr ? in_utf8 : "";
}

Error unsafe_entry(std::string_view name, const std::string& why) {
  return invalid_argument("the archive is unsafe: " + quote_path(name) + " " + why);
}

// Reports whether a link in a directory `depth` levels below the root climbs above the root.
bool climbs_out(const std::string& target, size_t depth) {
  if (target.starts_with('/')) depth = 0;
  for (const std::string& component : split_path(target)) {
    if (component == ".." && depth == 0) return true;
    depth = component == ".." ? depth - 1 : depth + 1;
  }
  return false;
}

std::string temporary_name() {
  uint64_t number = 0;
  SHOAL_CHECK(getrandom(&number, sizeof number, 0) == sizeof number, "the kernel has getrandom");
  return ".shoal-cp-" + std::to_string(number);
}

// Returns an invalid descriptor if there is no such file. A mount point is an error: the kernel
// would let this process remove it, because it is mounted in another namespace.
Result<UniqueFd> open_replaceable(int parent, const std::string& name, const std::string& path) {
  UniqueFd file = open_confined(parent, name, O_PATH | O_NOFOLLOW, Links::kNoMounts);
  if (file.valid() || errno == ENOENT) return file;
  if (errno == EXDEV) errno = EBUSY;
  return file_error("replace", path);
}

Status remove_tree(int parent, const std::string& name, const std::string& path, size_t depth) {
  if (depth > kMaxDepth) {
    return invalid_argument("cannot replace " + quote_path(path) + ": it is nested too deeply");
  }
  const UniqueFd file = SHOAL_TRY(open_replaceable(parent, name, path));
  struct stat found{};
  if (fstat(file.get(), &found) != 0) return ok_status();
  if (S_ISDIR(found.st_mode)) {
    SHOAL_TRY(for_each_name(file.get(), path, [&](const std::string& child) {
      return remove_tree(file.get(), child, path, depth + 1);
    }));
  }
  if (unlinkat(parent, name.c_str(), S_ISDIR(found.st_mode) ? AT_REMOVEDIR : 0) == 0) {
    return ok_status();
  }
  return file_error("replace", path);
}

class Extractor {
 public:
  Extractor(int root, const Source& source, const ExtractOptions& options)
      : root_(root),
        options_(options),
        links_(options.is_container ? Links::kInRoot : Links::kNone),
        base_(split_path(options.directory)),
        reader_(source) {}

  Status run() {
    const Status status = add_all();
    const Status closed = close_directories("");
    return status ? closed : status;
  }

 private:
  // A directory gets its mode and time after its content, which could not be written otherwise.
  struct OpenDirectory {
    std::string path;
    UniqueFd file;
    mode_t mode;
    timespec time;
  };

  Status add_all() {
    archive_read_support_format_tar(reader_.handle());
    SHOAL_TRY(reader_.open());
    while (true) {
      entry_ = SHOAL_TRY(reader_.next_entry());
      if (entry_ == nullptr) return ok_status();
      const Status added = add();
      if (added) continue;
      // The caller would take kNotFound to mean the destination.
      const Error& error = added.error();
      return error.code == ErrorClass::kNotFound ? invalid_argument(error.message) : error;
    }
  }

  // Returns the place of a name of the archive, from the root.
  Result<Components> locate(const std::string& name) const {
    if (name.size() > kMaxPathBytes) return unsafe_entry(name, "is too long for a name");
    Components own = split_path(name);
    if (std::ranges::count(own, "..") != 0) return unsafe_entry(name, "contains \"..\"");
    if (own.size() > kMaxDepth + 1) return unsafe_entry(name, "is nested too deeply");
    if (!options_.old_top.empty()) {
      if (own.empty() || own.front() != options_.old_top) {
        return unsafe_entry(name, "is outside " + quote_path(options_.old_top));
      }
      own.erase(own.begin());
    }
    if (!options_.new_top.empty()) own.insert(own.begin(), options_.new_top);
    own.insert(own.begin(), base_.begin(), base_.end());
    return own;
  }

  static std::string path_of(const Components& components, size_t count) {
    return "/" + join(std::span(components).first(count), "/");
  }

  Status admit(uint64_t bytes) const {
    return options_.admit ? options_.admit(bytes) : ok_status();
  }

  Status add() {
    name_ = entry_text(archive_entry_pathname(entry_), archive_entry_pathname_utf8(entry_));
    const Components place = SHOAL_TRY(locate(name_));
    SHOAL_TRY(admit(static_cast<uint64_t>(archive_entry_size(entry_))));
    const bool is_directory = archive_entry_filetype(entry_) == AE_IFDIR;
    if (place.size() == base_.size()) {
      return is_directory ? ok_status() : unsafe_entry(name_, "would replace the destination");
    }
    path_ = path_of(place, place.size());
    SHOAL_TRY(close_directories(path_));
    const UniqueFd parent = SHOAL_TRY(open_parent(place));
    if (is_kernel_interface(parent.get())) {
      return unsafe_entry(name_, "would be written to a file system such as /proc or /sys");
    }
    const std::string& leaf = place.back();
    struct stat old{};
    const bool exists = fstatat(parent.get(), leaf.c_str(), &old, AT_SYMLINK_NOFOLLOW) == 0;
    const bool changes_type = exists && S_ISDIR(old.st_mode) != is_directory;
    if (changes_type && options_.keep_types) {
      return invalid_argument(
          is_directory ? "cannot overwrite non-directory " + quote_path(path_) + " with directory"
                       : "cannot overwrite directory " + quote_path(path_) + " with non-directory");
    }
    if (is_directory) {
      if (changes_type) SHOAL_TRY(remove_tree(parent.get(), leaf, path_, 0));
      return add_directory(parent.get(), leaf);
    }
    if (exists) SHOAL_TRY(open_replaceable(parent.get(), leaf, path_));
    const std::string temporary = temporary_name();
    Status status = create(parent.get(), temporary, place.size() - 1);
    if (status && changes_type) status = remove_tree(parent.get(), leaf, path_, 0);
    if (status && renameat(parent.get(), temporary.c_str(), parent.get(), leaf.c_str()) != 0) {
      status = file_error("replace", path_);
    }
    // A rename also leaves the old name if both names are links to one file.
    unlinkat(parent.get(), temporary.c_str(), 0);
    return status;
  }

  // Creates the directories that the archive implies but does not list.
  Result<UniqueFd> open_parent(const Components& place) const {
    const auto open_prefix = [&](size_t count) {
      return open_confined(root_, path_of(place, count), O_PATH | O_DIRECTORY, links_);
    };
    UniqueFd parent = open_prefix(place.size() - 1);
    if (parent.valid()) return parent;
    parent = open_prefix(base_.size());
    for (size_t i = base_.size(); parent.valid() && i + 1 < place.size(); ++i) {
      if (mkdirat(parent.get(), place[i].c_str(), 0700) == 0) {
        SHOAL_TRY(admit(0));
        const UniqueFd made =
            open_confined(parent.get(), place[i], O_RDONLY | O_DIRECTORY, Links::kNoMounts);
        if (!made.valid() || fchmod(made.get(), 0755) != 0) return file_error("create", path_);
      } else if (errno != EEXIST) {
        return file_error("create", path_);
      }
      parent = open_prefix(i + 1);
    }
    if (parent.valid()) return parent;
    if (errno != ELOOP && errno != ENOENT) return file_error("create", path_);
    return unsafe_entry(name_, options_.is_container
                                   ? "is below a link that leads to no directory in the container"
                                   : "is below a symbolic link");
  }

  Status add_directory(int parent, const std::string& leaf) {
    if (mkdirat(parent, leaf.c_str(), 0700) != 0 && errno != EEXIST) {
      return file_error("create", path_);
    }
    UniqueFd file = open_confined(parent, leaf, O_RDONLY | O_DIRECTORY, Links::kNone);
    if (!file.valid()) return file_error("open", path_);
    // The archive of a whole root lists /proc and /sys, which stay as they are.
    if (is_kernel_interface(file.get())) return ok_status();
    SHOAL_TRY(set_owner(file.get()));
    directories_.push_back({path_, std::move(file), archive_entry_perm(entry_), entry_time()});
    return ok_status();
  }

  // Finishes the open directories that do not contain `path`.
  Status close_directories(const std::string& path) {
    while (!directories_.empty() && !path.starts_with(directories_.back().path + "/")) {
      const OpenDirectory last = std::move(directories_.back());
      directories_.pop_back();
      const timespec times[] = {last.time, last.time};
      if (fchmod(last.file.get(), last.mode) != 0 || futimens(last.file.get(), times) != 0) {
        return file_error("set the mode of", last.path);
      }
    }
    return ok_status();
  }

  // Creates the entry, which is no directory. `depth` is that of `parent`.
  Status create(int parent, const std::string& name, size_t depth) {
    const std::string original =
        entry_text(archive_entry_hardlink(entry_), archive_entry_hardlink_utf8(entry_));
    if (!original.empty()) return create_hard_link(parent, name, original);
    const mode_t type = archive_entry_filetype(entry_);
    if (type == AE_IFREG) return create_file(parent, name);
    if (type == AE_IFLNK) {
      const std::string target =
          entry_text(archive_entry_symlink(entry_), archive_entry_symlink_utf8(entry_));
      if (options_.is_container && climbs_out(target, depth)) {
        return unsafe_entry(name_, "is a link to " + quote_path(target) + " outside the container");
      }
      if (symlinkat(target.c_str(), parent, name.c_str()) != 0) return file_error("create", path_);
    } else if (type != AE_IFIFO && !options_.is_container) {
      return unsafe_entry(name_, "is a device: write the archive to standard output instead");
    } else if (mknodat(parent, name.c_str(), type, archive_entry_rdev(entry_)) != 0) {
      return file_error("create", path_);
    }
    const UniqueFd made = open_confined(parent, name, O_PATH | O_NOFOLLOW, Links::kNoMounts);
    struct stat found{};
    if (fstat(made.get(), &found) != 0 || (found.st_mode & S_IFMT) != type) {
      return conflict("another process replaced " + quote_path(path_) + " during the copy");
    }
    SHOAL_TRY(set_owner(made.get()));
    const timespec times[] = {entry_time(), entry_time()};
    if ((type != AE_IFLNK && chmod(descriptor_path(made.get()).c_str(), file_mode()) != 0) ||
        utimensat(parent, name.c_str(), times, AT_SYMLINK_NOFOLLOW) != 0) {
      return file_error("set the mode of", path_);
    }
    return ok_status();
  }

  Status create_hard_link(int parent, const std::string& name, const std::string& original) const {
    const Result<Components> place = locate(original);
    if (!place || place->size() == base_.size()) {
      return unsafe_entry(name_,
                          "is a link to " + quote_path(original) + " outside the destination");
    }
    const UniqueFd from =
        open_confined(root_, path_of(*place, place->size() - 1), O_PATH | O_DIRECTORY, links_);
    if (!from.valid() || linkat(from.get(), place->back().c_str(), parent, name.c_str(), 0) != 0) {
      return file_error("link " + quote_path(path_) + " to", original);
    }
    return ok_status();
  }

  Status create_file(int parent, const std::string& name) {
    const UniqueFd file(
        openat(parent, name.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (!file.valid()) return file_error("create", path_);
    while (true) {
      Reader::Block block = SHOAL_TRY(reader_.next_block());
      if (block.data.empty()) break;
      while (!block.data.empty()) {
        const ssize_t size = pwrite(file.get(), block.data.data(), block.data.size(), block.offset);
        if (size < 0) return file_error("write", path_);
        block.data.remove_prefix(static_cast<size_t>(size));
        block.offset += size;
      }
    }
    // A sparse file may end with a gap.
    if (ftruncate(file.get(), archive_entry_size(entry_)) != 0) return file_error("write", path_);
    // A change of the owner clears capabilities and set-ID bits, so it comes first.
    SHOAL_TRY(set_owner(file.get()));
    SHOAL_TRY(set_attributes(file.get()));
    const timespec times[] = {entry_time(), entry_time()};
    if (fchmod(file.get(), file_mode()) != 0 || futimens(file.get(), times) != 0) {
      return file_error("set the mode of", path_);
    }
    return ok_status();
  }

  Status set_owner(int file) const {
    if (!options_.set_owners) return ok_status();
    const int64_t uid = options_.owner ? options_.owner->uid : archive_entry_uid(entry_);
    const int64_t gid = options_.owner ? options_.owner->gid : archive_entry_gid(entry_);
    if (std::min(uid, gid) < 0 || std::max(uid, gid) >= UINT32_MAX) {
      return unsafe_entry(name_, "has an invalid owner");
    }
    if (fchownat(file, "", static_cast<uid_t>(uid), static_cast<gid_t>(gid), AT_EMPTY_PATH) == 0) {
      return ok_status();
    }
    return file_error("set the owner of", path_);
  }

  // Other extended attributes belong to the host's security modules or control overlayfs.
  Status set_attributes(int file) const {
    const char* name = nullptr;
    const void* value = nullptr;
    size_t size = 0;
    archive_entry_xattr_reset(entry_);
    while (archive_entry_xattr_next(entry_, &name, &value, &size) == ARCHIVE_OK) {
      const std::string_view key = name;
      const bool wanted = (key == "security.capability" && options_.set_owners) ||
                          (key.starts_with("user.") && !key.starts_with("user.overlay."));
      if (wanted && fsetxattr(file, name, value, size, 0) != 0 && errno != ENOTSUP) {
        return file_error("set an extended attribute of", path_);
      }
    }
    return ok_status();
  }

  mode_t file_mode() const {
    const mode_t mode = archive_entry_perm(entry_);
    return options_.set_owners ? mode : mode & ~static_cast<mode_t>(S_ISUID | S_ISGID);
  }

  timespec entry_time() const {
    return {archive_entry_mtime(entry_), archive_entry_mtime_nsec(entry_)};
  }

  const int root_;
  const ExtractOptions& options_;
  const Links links_;
  const Components base_;
  Reader reader_;
  std::vector<OpenDirectory> directories_;  // Each contains the next.
  // The current entry.
  archive_entry* entry_ = nullptr;
  std::string name_;  // in the archive
  std::string path_;  // from the root
};

}  // namespace

Status extract(int root, const Source& source, const ExtractOptions& options) {
  bool ended = false;
  const Source until_end = [&]() -> Result<std::string_view> {
    if (ended) return std::string_view();
    const std::string_view chunk = SHOAL_TRY(source());
    ended = chunk.empty();
    return chunk;
  };
  SHOAL_TRY(Extractor(root, until_end, options).run());
  // The writer must be able to finish, and it may still report an error.
  for (size_t total = 0; !ended && total < kMaxTrailingBytes;) {
    total += SHOAL_TRY(until_end()).size();
  }
  return ok_status();
}

}  // namespace shoal::tar
