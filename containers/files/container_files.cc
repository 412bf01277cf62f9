#include "containers/files/container_files.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <cerrno>

#include "base/codec/unicode.h"
#include "base/tar/confined.h"
#include "base/tar/decompress.h"
#include "base/types/error_reason.h"
#include "containers/table/container.h"

namespace shoal::worker {
namespace {

// Reads a client's file or pipe.
class UploadReader {
 public:
  UploadReader(const ContainerFiles& files, UniqueFd input)
      : files_(files), input_(std::move(input)) {}

  Result<std::string_view> next() {
    constexpr int kCheckIntervalMs = 200;
    const auto begun = std::chrono::steady_clock::now();
    while (true) {
      const ssize_t size = read(input_.get(), chunk_.data(), chunk_.size());
      if (size >= 0) return std::string_view(chunk_.data(), static_cast<size_t>(size));
      if (errno != EAGAIN && errno != EINTR) return tar::file_error("read", "the archive");
      SHOAL_TRY(files_.check(std::chrono::steady_clock::now() - begun));
      pollfd readable{input_.get(), POLLIN, 0};
      poll(&readable, 1, kCheckIntervalMs);
    }
  }

 private:
  const ContainerFiles& files_;
  const UniqueFd input_;
  std::vector<char> chunk_ = std::vector<char>(256U << 10);
};

bool is_same_mount(int one, int other) {
  struct statx first{};
  struct statx second{};
  return statx(one, "", AT_EMPTY_PATH, STATX_MNT_ID, &first) == 0 &&
         statx(other, "", AT_EMPTY_PATH, STATX_MNT_ID, &second) == 0 &&
         first.stx_mnt_id == second.stx_mnt_id;
}

Error kernel_interface_error(const std::string& path) {
  return invalid_argument("cannot copy " + tar::quote_path(path) +
                          " because it is on a file system such as /proc or /sys: use exec");
}

}  // namespace

ContainerFiles::ContainerFiles(std::shared_ptr<Container> of, Context context)
    : of_(std::move(of)), context_(std::move(context)) {
  of_->copies.enter();
}

ContainerFiles::~ContainerFiles() { of_->copies.leave(); }

int ContainerFiles::root() const { return of_->copies.mounts().whole.get(); }

Status ContainerFiles::check(Duration stalled) const {
  if (context_.stopping.stop_requested()) {
    return unavailable("shoald is stopping: try again when it runs");
  }
  const std::optional<Duration> delay = of_->copies.awaited_for();
  if (!delay || (stalled < kMaxStall && *delay < kMaxDelay)) return ok_status();
  return conflict("the copy was cancelled because container " + context_.reference +
                  " is being started or removed: copy the files again");
}

Result<UniqueFd> ContainerFiles::open_path(const std::string& path, bool directory) const {
  if (path.empty()) return invalid_argument("bad parameter: path cannot be empty");
  if (path.size() > tar::kMaxPathBytes || path.find('\0') != std::string::npos) {
    return invalid_argument("invalid path " + tar::quote_path(path) +
                            ": it is too long or contains a null byte");
  }
  const tar::CopyPath parsed = tar::CopyPath::parse(path);
  const int flags = O_PATH | (directory || parsed.is_directory ? O_DIRECTORY : O_NOFOLLOW);
  UniqueFd file = tar::open_confined(root(), parsed.clean, flags, tar::Links::kInRoot);
  if (file.valid()) return file;
  if (errno == ENOTDIR && directory) {
    return invalid_argument("extraction point is not a directory: " + tar::quote_path(path));
  }
  if (errno != ENOENT) return tar::file_error("open", path);
  return not_found("Could not find the file " + escape_line(path) + " in container " +
                   context_.reference)
      .because(ErrorReason::kNoSuchFile);
}

Result<archives::PathStat> ContainerFiles::stat_of(const UniqueFd& file,
                                                   const std::string& path) const {
  struct stat found{};
  if (fstat(file.get(), &found) != 0) return tar::file_error("inspect", path);
  constexpr int64_t kSecond = 1'000'000'000;
  constexpr int64_t kMaxSeconds = INT64_MAX / kSecond - 1;
  const tar::CopyPath parsed = tar::CopyPath::parse(path);
  archives::PathStat out;
  out.set_name(parsed.name);
  out.set_size(found.st_size);
  out.set_mode(found.st_mode);
  out.set_modified_at(std::clamp<int64_t>(found.st_mtim.tv_sec, 0, kMaxSeconds) * kSecond +
                      found.st_mtim.tv_nsec);
  if (S_ISLNK(found.st_mode)) {
    out.set_link_target(SHOAL_TRY(tar::resolve_links(root(), parsed.clean)));
  }
  return out;
}

Result<archives::PathStat> ContainerFiles::stat(const std::string& path) const {
  const UniqueFd file = SHOAL_TRY(open_path(path, false));
  return stat_of(file, path);
}

Status ContainerFiles::pack(const std::string& path,
                            const std::function<Status(archives::PathStat)>& begin,
                            const tar::Sink& sink) const {
  const UniqueFd file = SHOAL_TRY(open_path(path, false));
  if (tar::is_kernel_interface(file.get())) return kernel_interface_error(path);
  const archives::PathStat found = SHOAL_TRY(stat_of(file, path));
  SHOAL_TRY(begin(found));
  // A copy of "/" should not depend on whether the container runs and has its devices.
  const UniqueFd devices =
      tar::open_confined(root(), "dev", O_PATH | O_DIRECTORY, tar::Links::kNone);
  SHOAL_TRY(tar::pack(file.get(), found.name(), sink, devices.get()));
  context_.emit("archive-path");
  return ok_status();
}

Status ContainerFiles::pack_root(const tar::Sink& sink) const {
  SHOAL_TRY(tar::pack(of_->copies.mounts().bare.get(), "", sink));
  context_.emit("export");
  return ok_status();
}

Status ContainerFiles::extract(const archives::PutArchiveRequest& request) const {
  const UniqueFd directory = SHOAL_TRY(open_path(request.directory(), true));
  if (tar::is_kernel_interface(directory.get())) return kernel_interface_error(request.directory());
  struct statvfs mount{};
  if (fstatvfs(directory.get(), &mount) == 0 && (mount.f_flag & ST_RDONLY) != 0) {
    return invalid_argument(is_same_mount(root(), directory.get())
                                ? "container rootfs is marked read-only"
                                : "mounted volume is marked read-only");
  }
  tar::ExtractOptions options;
  options.directory =
      SHOAL_TRY(tar::resolve_links(root(), tar::CopyPath::parse(request.directory()).clean));
  options.is_container = true;
  options.keep_types = request.keep_types();
  options.set_owners = true;
  if (request.use_container_user()) options.owner = context_.user;

  // Without O_NONBLOCK, a pipe whose writer has finished would block for ever.
  UniqueFd input(open(request.path().c_str(), O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
  if (!input.valid()) return invalid_argument(tar::file_error("open", request.path()).message);
  UploadReader upload(*this, std::move(input));
  const tar::Source plain = SHOAL_TRY(tar::decompressed([&upload] { return upload.next(); }));
  const tar::Source checked = [&]() -> Result<std::string_view> {
    SHOAL_TRY(check(Duration::zero()));
    return plain();
  };
  SHOAL_TRY(tar::extract(root(), checked, options));
  context_.emit("extract-to-dir");
  return ok_status();
}

Status ContainerFiles::list_changes(const ChangeSink& sink) const {
  return list_layer_changes(context_.rootfs, sink);
}

}  // namespace shoal::worker
