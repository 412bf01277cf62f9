#include "containers/builds/build_context.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "base/codec/text.h"
#include "base/crypto/crypto.h"
#include "base/runtime/files.h"
#include "base/tar/confined.h"
#include "base/tar/decompress.h"
#include "base/tar/extract.h"

namespace shoal::worker {
namespace {

// Even an empty file or a directory takes space.
constexpr uint64_t kBytesPerFile = 4096;

uint64_t free_bytes_of(int directory) {
  struct statvfs disk{};
  return fstatvfs(directory, &disk) == 0 ? uint64_t{disk.f_bavail} * disk.f_frsize : 0;
}

Error context_too_large(const std::string& limit) {
  return invalid_argument("it exceeds the limit of " + limit +
                          ": list what the build does not need in .dockerignore");
}

class ContextReader {
 public:
  ContextReader(int input, int root, const ContextLimits& limits, std::stop_token stop)
      : input_(input), root_(root), limits_(limits), stop_(std::move(stop)) {}

  Status extract() {
    const tar::Source plain = SHOAL_TRY(tar::decompressed([this] { return receive(); }));
    tar::ExtractOptions options;
    options.set_owners = true;
    options.owner = tar::Owner{geteuid(), getegid()};
    options.admit = [this](uint64_t bytes) { return admit(bytes); };
    // A small input may unpack for a long time, and other builds fill the same disk.
    const auto checked = [&]() -> Result<std::string_view> {
      SHOAL_TRY(check_time());
      if (free_bytes_of(root_) < max_bytes_ / 2) return too_many_bytes();
      return plain();
    };
    return tar::extract(root_, checked, options);
  }

 private:
  Error too_many_bytes() const {
    return context_too_large(std::to_string(max_bytes_ >> 20) + " MiB" +
                             (max_bytes_ < limits_.bytes ? " (half of the free disk space)" : ""));
  }

  Status check_time() const {
    if (stop_.stop_requested()) return unavailable("the build was cancelled");
    if (std::chrono::steady_clock::now() - begun_ < limits_.time) return ok_status();
    const auto minutes = std::chrono::ceil<std::chrono::minutes>(limits_.time).count();
    return invalid_argument("it did not end within " + std::to_string(minutes) + " minutes");
  }

  Status admit(uint64_t bytes) {
    if (++files_ > limits_.files)
      return context_too_large(std::to_string(limits_.files) + " files");
    stored_ += std::min(bytes, max_bytes_) + kBytesPerFile;
    return stored_ > max_bytes_ ? too_many_bytes() : ok_status();
  }

  Result<std::string_view> receive() {
    constexpr int kCheckIntervalMs = 200;
    while (received_ <= max_bytes_) {
      SHOAL_TRY(check_time());
      const ssize_t size = read(input_, chunk_.data(), chunk_.size());
      if (size >= 0) {
        received_ += static_cast<size_t>(size);
        return std::string_view(chunk_.data(), static_cast<size_t>(size));
      }
      if (errno != EAGAIN && errno != EINTR) return tar::file_error("read", "the archive");
      pollfd readable{input_, POLLIN, 0};
      poll(&readable, 1, kCheckIntervalMs);
    }
    return too_many_bytes();
  }

  const int input_;
  const int root_;
  const ContextLimits limits_;
  const std::stop_token stop_;
  const uint64_t max_bytes_ = std::min(limits_.bytes, free_bytes_of(root_) / 2);
  const std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now();
  std::vector<char> chunk_ = std::vector<char>(64U << 10);
  uint64_t received_ = 0;
  uint64_t stored_ = 0;
  uint64_t files_ = 0;
};

// `file` is open with O_PATH. extract_context() has bounded the tree.
Result<std::string> digest_tree(int file, const std::string& name, const std::stop_token& stop) {
  struct stat found{};
  if (file < 0 || fstat(file, &found) != 0) return tar::file_error("mount", name);
  crypto::Sha256Hasher hasher;
  hasher.add(as_bytes(name + '\0' + std::to_string(found.st_mode) + '\0'));
  if (S_ISLNK(found.st_mode)) hasher.add(as_bytes(SHOAL_TRY(tar::read_link(file, name))));
  if (S_ISREG(found.st_mode)) {
    const UniqueFd input(open(tar::descriptor_path(file).c_str(), O_RDONLY | O_CLOEXEC));
    std::vector<uint8_t> chunk(64U << 10);
    while (const ssize_t size = read(input.get(), chunk.data(), chunk.size())) {
      if (size < 0) return tar::file_error("read", name);
      if (stop.stop_requested()) break;
      hasher.add({chunk.data(), static_cast<size_t>(size)});
    }
  }
  if (S_ISDIR(found.st_mode)) {
    std::vector<std::string> entries;
    SHOAL_TRY(tar::for_each_name(file, name, [&](const std::string& each) -> Status {
      const UniqueFd entry(openat(file, each.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
      entries.push_back(SHOAL_TRY(digest_tree(entry.get(), each, stop)));
      return ok_status();
    }));
    std::ranges::sort(entries);
    for (const std::string& entry : entries) hasher.add(as_bytes(entry));
  }
  if (stop.stop_requested()) return unavailable("the build was cancelled");
  return to_hex(hasher.finish());
}

}  // namespace

Result<std::string> digest_context_files(const std::string& directory, const std::string& path,
                                         const std::stop_token& stop) {
  const UniqueFd root(open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  const UniqueFd top = tar::open_confined(root.get(), "./" + path, O_PATH, tar::Links::kInRoot);
  if (top.valid()) return digest_tree(top.get(), path, stop);
  return invalid_argument("cannot mount " + tar::quote_path(path) +
                          ": the build context has no such file, or .dockerignore excludes it");
}

Status extract_context(const std::string& path, const std::string& directory,
                       const ContextLimits& limits, const std::stop_token& stop) {
  SHOAL_TRY(make_directories(directory));
  const UniqueFd root(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  // RUN --mount shows this directory to steps that do not run as root.
  if (fchmod(root.get(), 0755) != 0) return tar::file_error("open", directory);
  // Without O_NONBLOCK, a pipe whose writer has finished would block for ever.
  const UniqueFd input(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
  if (!input.valid()) return tar::file_error("open", path);
  const Status extracted = ContextReader(input.get(), root.get(), limits, stop).extract();
  return extracted ? extracted : extracted.error().wrap("cannot read the build context");
}

Result<std::string> read_context_file(const std::string& directory, const std::string& name) {
  constexpr off_t kMaxFileBytes = 1U << 20;
  const UniqueFd root(open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  const UniqueFd file = tar::open_confined(root.get(), name, O_PATH, tar::Links::kInRoot);
  struct stat found{};
  if (fstat(file.get(), &found) != 0) {
    return not_found("the build context has no file " + tar::quote_path(name));
  }
  if (!S_ISREG(found.st_mode) || found.st_size > kMaxFileBytes) {
    return invalid_argument(tar::quote_path(name) + " must be a regular file of at most 1 MiB");
  }
  return read_file(tar::descriptor_path(file.get()));
}

}  // namespace shoal::worker
