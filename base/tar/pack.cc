#include "base/tar/pack.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include <array>
#include <cerrno>
#include <clocale>
#include <map>
#include <optional>

#include "base/tar/confined.h"

namespace shoal::tar {
namespace {

constexpr size_t kPackChunkBytes = 256U << 10;
// Beyond this much memory for names, further hard links are written as copies.
constexpr size_t kMaxLinkNameBytes = 8U << 20;

class Packer {
 public:
  Packer(const Sink& sink, int hollow) : sink_(sink) {
    struct stat found{};
    if (fstat(hollow, &found) == 0) hollow_ = Inode(found.st_dev, found.st_ino);
  }

  Status run(int top, const std::string& name) {
    archive_write_set_format_pax_restricted(writer_.get());
    archive_write_set_format_option(writer_.get(), "pax", "xattrheader", "SCHILY");
    archive_write_set_bytes_per_block(writer_.get(), 0);
    const auto write = [](archive*, void* self, const void* data, size_t size) -> la_ssize_t {
      const bool taken = static_cast<Packer*>(self)->take({static_cast<const char*>(data), size});
      return taken ? static_cast<la_ssize_t>(size) : -1;
    };
    if (archive_write_open(writer_.get(), this, nullptr, write, nullptr) != ARCHIVE_OK) {
      return failure(name);
    }
    // After an error, take() refuses the end marker, so the archive does not look complete.
    if (const Status added = add(top, name, 0); !added) status_ = added;
    if (archive_write_close(writer_.get()) != ARCHIVE_OK || !status_) return failure(name);
    return unsent_.empty() ? ok_status() : sink_(unsent_);
  }

 private:
  using Inode = std::pair<dev_t, ino_t>;
  using Entry = std::unique_ptr<archive_entry, void (*)(archive_entry*)>;

  bool take(std::string_view data) {
    if (!status_) return false;
    unsent_ += data;
    if (unsent_.size() < kPackChunkBytes) return true;
    status_ = sink_(unsent_);
    unsent_.clear();
    return status_.ok();
  }

  Error failure(const std::string& name) const {
    if (!status_) return status_.error();
    const char* const reason = archive_error_string(writer_.get());
    return internal_error("cannot archive " + quote_path(name) + ": " +
                          (reason == nullptr ? "libarchive gave no reason" : reason));
  }

  Status add(int file, const std::string& name, size_t depth) {
    if (depth > kMaxDepth || name.size() > kMaxPathBytes) {
      return invalid_argument("cannot archive " + quote_path(name) + ": it is nested too deeply");
    }
    struct stat found{};
    if (fstat(file, &found) != 0) return file_error("inspect", name);
    if (S_ISSOCK(found.st_mode)) return ok_status();
    const Entry entry(archive_entry_new(), archive_entry_free);
    archive_entry_copy_pathname(entry.get(), name.c_str());
    archive_entry_set_mode(entry.get(), found.st_mode);
    archive_entry_set_uid(entry.get(), found.st_uid);
    archive_entry_set_gid(entry.get(), found.st_gid);
    archive_entry_set_mtime(entry.get(), found.st_mtim.tv_sec, 0);
    archive_entry_set_rdev(entry.get(), found.st_rdev);
    if (S_ISREG(found.st_mode)) return add_file(file, found, entry, name);
    if (S_ISLNK(found.st_mode)) {
      const std::string target = SHOAL_TRY(read_link(file, name));
      archive_entry_copy_symlink(entry.get(), target.c_str());
    }
    if (!name.empty()) SHOAL_TRY(write_header(entry, name));
    const bool is_hollow = depth > 0 && hollow_ == Inode(found.st_dev, found.st_ino);
    if (!S_ISDIR(found.st_mode) || is_hollow || is_kernel_interface(file)) return ok_status();
    const std::string prefix = name.empty() || name == "/" ? name : name + "/";
    const Status listed = for_each_name(file, name, [&](const std::string& child) -> Status {
      const UniqueFd opened = open_confined(file, child, O_PATH | O_NOFOLLOW, Links::kNone);
      return opened.valid()    ? add(opened.get(), prefix + child, depth + 1)
             : errno == ENOENT ? ok_status()
                               : Status(file_error("open", prefix + child));
    });
    const bool vanished = !listed && status_ && listed.error().code == ErrorClass::kNotFound &&
                          fstat(file, &found) == 0 && found.st_nlink == 0;
    return vanished ? ok_status() : listed;
  }

  Status add_file(int file, const struct stat& found, const Entry& entry, const std::string& name) {
    if (is_kernel_interface(file)) return ok_status();
    if (const std::string* const first = earlier_name(found, name)) {
      archive_entry_copy_hardlink(entry.get(), first->c_str());
      return write_header(entry, name);
    }
    // With O_NONBLOCK, a lease on the file makes the call fail instead of wait.
    const UniqueFd input(open(descriptor_path(file).c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    if (!input.valid()) return file_error("open", name);
    constexpr char kCapability[] = "security.capability";
    std::array<char, 64> value{};
    const ssize_t size = fgetxattr(input.get(), kCapability, value.data(), value.size());
    if (size > 0) {
      archive_entry_xattr_add_entry(entry.get(), kCapability, value.data(),
                                    static_cast<size_t>(size));
    }
    archive_entry_set_size(entry.get(), found.st_size);
    SHOAL_TRY(write_header(entry, name));
    for (auto left = static_cast<size_t>(found.st_size); left > 0;) {
      const ssize_t got = read(input.get(), chunk_.data(), std::min(left, chunk_.size()));
      if (got < 0) return file_error("read", name);
      if (got == 0) return conflict(quote_path(name) + " shrank while it was copied: try again");
      if (archive_write_data(writer_.get(), chunk_.data(), static_cast<size_t>(got)) != got) {
        return failure(name);
      }
      left -= static_cast<size_t>(got);
    }
    return ok_status();
  }

  // Returns the name under which the archive already has this file, or null.
  const std::string* earlier_name(const struct stat& found, const std::string& name) {
    constexpr size_t kMapNodeBytes = 96;
    if (found.st_nlink < 2) return nullptr;
    const Inode inode(found.st_dev, found.st_ino);
    if (const auto known = links_.find(inode); known != links_.end()) return &known->second;
    link_name_bytes_ += kMapNodeBytes + name.size();
    if (link_name_bytes_ <= kMaxLinkNameBytes) links_.emplace(inode, name);
    return nullptr;
  }

  // In the C locale, libarchive marks every name outside ASCII as binary, and GNU tar then warns.
  Status write_header(const Entry& entry, const std::string& name) {
    static const locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
    const locale_t previous = uselocale(utf8);
    const int result = archive_write_header(writer_.get(), entry.get());
    uselocale(previous);
    return result >= ARCHIVE_WARN && status_ ? ok_status() : failure(name);
  }

  const Sink& sink_;
  std::optional<Inode> hollow_;
  Status status_;
  std::string unsent_;
  std::vector<char> chunk_ = std::vector<char>(kPackChunkBytes);
  std::map<Inode, std::string> links_;
  size_t link_name_bytes_ = 0;
  const std::unique_ptr<archive, int (*)(archive*)> writer_{archive_write_new(),
                                                            archive_write_free};
};

}  // namespace

Status pack(int top, const std::string& name, const Sink& sink, int hollow) {
  return Packer(sink, hollow).run(top, name);
}

}  // namespace shoal::tar
