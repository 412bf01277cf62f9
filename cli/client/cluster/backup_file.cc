#include "cli/client/cluster/backup_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "base/runtime/files.h"
#include "base/runtime/standard_streams.h"

namespace shoal::cli {
namespace {

// This is manager::kMaxBackupBytes.
constexpr size_t kMaxFileBytes = (size_t{2} << 30) + (64U << 10);
constexpr mode_t kSecret = 0600;

Error refusal(const std::string& path, const char* what) {
  const std::string message = std::string(what) + " " + path + ": " + std::strerror(errno);
  if (errno == ENOENT) return not_found(message);
  if (errno == EACCES || errno == EPERM) return permission_denied(message);
  if (errno == ENOSPC || errno == EDQUOT) return resource_exhausted(message);
  return internal_error(message);
}

class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  ~Descriptor() {
    if (fd_ >= 0) close(fd_);
  }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  int get() const { return fd_; }

 private:
  int fd_;
};

std::string directory_of(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

}  // namespace

Status check_new_file(const std::string& path) {
  struct stat info {};
  if (lstat(path.c_str(), &info) == 0) {
    return already_exists(path + " already exists: choose another name, or remove the file first");
  }
  const std::string directory = directory_of(path);
  if (stat(directory.c_str(), &info) != 0) return refusal(directory, "cannot access");
  return ok_status();
}

Status write_secret_file(const std::string& path, std::string_view content) {
  const std::string partial = path + ".partial-" + std::to_string(getpid());
  const Descriptor file(open(partial.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kSecret));
  if (file.get() < 0) return refusal(partial, "cannot create");
  Status written = ok_status();
  if (!write_all(file.get(), content, path) || fsync(file.get()) != 0) {
    written = refusal(path, "cannot write");
  }
  // link() does not replace what came into being meanwhile, as rename() would.
  if (written && link(partial.c_str(), path.c_str()) != 0) written = refusal(path, "cannot create");
  (void)unlink(partial.c_str());
  if (!written) return written;
  const Descriptor directory(open(directory_of(path).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.get() < 0 || fsync(directory.get()) != 0) {
    return refusal(path, "cannot sync the directory of");
  }
  return ok_status();
}

Result<std::string> read_backup_file(const std::string& path) {
  if (path == "-") {
    if (isatty(STDIN_FILENO) == 1) {
      return invalid_argument("no backup to read: specify a file, or redirect standard input");
    }
    SHOAL_TRY(claim_standard_input());
  }
  const Descriptor file(path == "-" ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                                    : open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0) return refusal(path, "cannot read");
  const auto too_large = [&path] {
    return invalid_argument(path + " is too large to be a Shoal backup: the limit is 2 GiB");
  };
  struct stat info{};
  const bool regular = fstat(file.get(), &info) == 0 && S_ISREG(info.st_mode);
  if (regular && static_cast<size_t>(info.st_size) > kMaxFileBytes) return too_large();
  std::string out;
  std::string buffer(1U << 20, '\0');
  while (true) {
    const ssize_t got = read(file.get(), buffer.data(), buffer.size());
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return refusal(path, "cannot read");
    if (got == 0) return out;
    out.append(buffer, 0, static_cast<size_t>(got));
    // The daemon can refuse any other file by its beginning.
    if (out.size() >= buffer.size() && !out.starts_with("SHOALBAK")) return out;
    if (out.size() > kMaxFileBytes) return too_large();
  }
}

}  // namespace shoal::cli
