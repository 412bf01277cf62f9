#include "base/tar/confined.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/codec/unicode.h"
#include "base/types/strings.h"

namespace shoal::tar {
namespace {

std::string absolute_path(const std::vector<std::string>& components) {
  return "/" + join(components, "/");
}

}  // namespace

UniqueFd open_confined(int root, const std::string& path, int flags, Links links) {
  // A rename or mount anywhere on the host makes a concurrent lookup of ".." fail with EAGAIN.
  constexpr int kMaxAttempts = 128;
  open_how how{};
  how.flags = static_cast<unsigned>(flags | O_CLOEXEC);
  how.resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS;
  if (links != Links::kInRoot) how.resolve |= RESOLVE_NO_SYMLINKS;
  if (links == Links::kNoMounts) how.resolve |= RESOLVE_NO_XDEV;
  for (int attempt = 1;; ++attempt) {
    const long file = syscall(SYS_openat2, root, path.c_str(), &how, sizeof how);
    if (file >= 0 || errno != EAGAIN || attempt == kMaxAttempts) {
      return UniqueFd(static_cast<int>(file));
    }
  }
}

std::string descriptor_path(int file) { return "/proc/self/fd/" + std::to_string(file); }

std::string quote_path(std::string_view path) {
  constexpr size_t kMaxQuotedBytes = 256;
  const char* const end = path.size() > kMaxQuotedBytes ? "...\"" : "\"";
  return "\"" + escape_line(path.substr(0, kMaxQuotedBytes)) + end;
}

Error file_error(std::string_view action, std::string_view path) {
  const int number = errno;
  // Docker's clients look for Go's spelling, which is in lower case.
  std::string reason = std::strerror(number);
  reason[0] = to_lowercase(reason[0]);
  std::string message = "cannot " + std::string(action) + " " + quote_path(path) + ": " + reason;
  switch (number) {
    case ENOENT:
      return not_found(std::move(message));
    case EACCES:
    case EPERM:
      return permission_denied(std::move(message));
    case EDQUOT:
    case ENOSPC:
      return resource_exhausted(std::move(message));
    case ENOSYS:
      return unimplemented(message + ": copying files needs Linux 5.12 or later");
    case EBUSY:
    case EEXIST:
    case EFBIG:
    case EINVAL:
    case EISDIR:
    case ELOOP:
    case ENAMETOOLONG:
    case ENOTDIR:
    case EROFS:
    case EXDEV:
      return invalid_argument(std::move(message));
    default:
      return internal_error(std::move(message));
  }
}

bool is_kernel_interface(int file) {
  // linux/magic.h lacks the last three: mqueue, configfs and fusectl.
  constexpr uint32_t kTypes[] = {
      PROC_SUPER_MAGIC, SYSFS_MAGIC,    CGROUP_SUPER_MAGIC, CGROUP2_SUPER_MAGIC,
      DEBUGFS_MAGIC,    TRACEFS_MAGIC,  SECURITYFS_MAGIC,   SELINUX_MAGIC,
      SMACK_MAGIC,      BPF_FS_MAGIC,   EFIVARFS_MAGIC,     PSTOREFS_MAGIC,
      NSFS_MAGIC,       BINFMTFS_MAGIC, DEVPTS_SUPER_MAGIC, RDTGROUP_SUPER_MAGIC,
      0x19800202,       0x62656570,     0x65735543};
  struct statfs found{};
  return fstatfs(file, &found) == 0 &&
         std::ranges::count(kTypes, static_cast<uint32_t>(found.f_type)) != 0;
}

std::vector<std::string> split_path(std::string_view path) {
  std::vector<std::string> components;
  for (const std::string_view component : split_words(path, "/")) {
    if (component != ".") components.emplace_back(component);
  }
  return components;
}

CopyPath CopyPath::parse(std::string_view path) {
  std::vector<std::string> components;
  for (std::string& component : split_path(path)) {
    if (component != "..") {
      components.push_back(std::move(component));
    } else if (!components.empty()) {
      components.pop_back();
    }
  }
  const std::string_view trimmed = path.substr(0, path.find_last_not_of('/') + 1);
  const bool is_contents = trimmed == "." || trimmed.ends_with("/.");
  const std::string last = components.empty() ? "/" : components.back();
  return {absolute_path(components), is_contents ? "." : last, is_contents || path.ends_with('/')};
}

Result<std::string> read_link(int link, std::string_view path) {
  std::string target(kMaxPathBytes, '\0');
  const ssize_t size = readlinkat(link, "", target.data(), target.size());
  if (size < 0) return file_error("read the link", path);
  target.resize(static_cast<size_t>(size));
  return target;
}

Result<std::string> resolve_links(int root, std::string_view path) {
  constexpr int kMaxHops = 40;  // as in Linux
  std::vector<std::string> resolved;
  std::vector<std::string> pending = split_path(path);  // The next component is the last.
  std::ranges::reverse(pending);
  for (int hops = 0; !pending.empty();) {
    resolved.push_back(std::move(pending.back()));
    pending.pop_back();
    if (resolved.back() == "..") {
      resolved.resize(resolved.size() - std::min<size_t>(2, resolved.size()));
      continue;
    }
    const std::string prefix = absolute_path(resolved);
    const UniqueFd file = open_confined(root, prefix, O_PATH | O_NOFOLLOW, Links::kNone);
    if (!file.valid() && errno == ENAMETOOLONG) return file_error("resolve", path);
    struct stat found{};
    if (fstat(file.get(), &found) != 0 || !S_ISLNK(found.st_mode)) continue;
    if (++hops > kMaxHops) {
      errno = ELOOP;
      return file_error("resolve", path);
    }
    const std::string target = SHOAL_TRY(read_link(file.get(), prefix));
    resolved.resize(target.starts_with('/') ? 0 : resolved.size() - 1);
    const std::vector<std::string> components = split_path(target);
    pending.insert(pending.end(), components.rbegin(), components.rend());
  }
  return absolute_path(resolved);
}

Result<DirectoryReader> DirectoryReader::open(int directory, std::string path) {
  UniqueFd opened(openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  DIR* const stream = opened.valid() ? fdopendir(opened.get()) : nullptr;
  if (stream == nullptr) return file_error("read the directory", path);
  opened.release();
  return DirectoryReader(stream, std::move(path));
}

Result<std::vector<std::string>> DirectoryReader::next() {
  constexpr size_t kBatchNames = 1024;
  std::vector<std::string> names;
  while (names.size() < kBatchNames) {
    errno = 0;
    const dirent* const entry = readdir(stream_.get());
    if (entry == nullptr && errno != 0) return file_error("read the directory", path_);
    if (entry == nullptr) break;
    const std::string_view name = entry->d_name;
    if (name != "." && name != "..") names.emplace_back(name);
  }
  std::ranges::sort(names);
  return names;
}

}  // namespace shoal::tar
