#include "worker/runtime/volumes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/unique_fd.h"
#include "worker/runtime/host_files.h"
#include "worker/runtime/image_root.h"
#include "worker/runtime/program.h"

namespace shoal::worker {
namespace {

constexpr std::chrono::minutes kCopyTime{10};

std::error_code clear(const std::string& directory) {
  std::error_code error;
  std::filesystem::remove_all(directory, error);
  return error;
}

// `to` is there only when it has all, on the disk.
Status copy_whole(const UniqueFd& from, const std::string& to, const std::stop_token& stop) {
  const std::string source =
      "/proc/" + std::to_string(getpid()) + "/fd/" + std::to_string(from.get()) + "/.";
  const std::string part = to + ".part";
  (void)clear(part);
  const auto copy = [&]() -> Status {
    SHOAL_TRY(run_program({"cp", "-a", "--", source, part}, kCopyTime, stop));
    std::error_code error;
    const UniqueFd made(open(part.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const bool kept = std::filesystem::is_empty(part, error) || syncfs(made.get()) == 0;
    if (kept && rename(part.c_str(), to.c_str()) == 0) return ok_status();
    return internal_error("cannot write " + to + ": " + std::strerror(errno));
  };
  const Status copied = copy();
  if (!copied.ok()) (void)clear(part);
  return copied;
}

// Into `to`, not in its place: containers may have it mounted. Can be done again when cut short.
Status move_into(const std::string& from, const std::string& to, const std::stop_token& stop) {
  std::error_code error;
  const std::vector<std::filesystem::path> entries(std::filesystem::directory_iterator(from, error),
                                                   {});
  for (const std::filesystem::path& entry : entries) {
    const std::string target = to / entry.filename();
    const bool moved =
        renameat2(AT_FDCWD, entry.c_str(), AT_FDCWD, target.c_str(), RENAME_NOREPLACE) == 0;
    if (!moved && errno == EEXIST) (void)clear(entry);
  }
  // The directory's own owner and mode; and all else, where `to` is another file system.
  SHOAL_TRY(run_program({"cp", "-a", "--", from + "/.", to}, kCopyTime, stop));
  error = clear(from);
  if (!error) return ok_status();
  return internal_error("cannot remove " + from + ": " + error.message());
}

}  // namespace

Result<containers::Volume> Volumes::make(const std::string& name,
                                         const std::map<std::string, std::string>& labels) {
  // The files of a volume whose record is unreadable must not be cleared below.
  if (auto found = find(name); found || found.error().code != ErrorClass::kNotFound) return found;
  std::error_code error;
  if (std::filesystem::exists(directory_, error)) {
    const std::filesystem::directory_iterator all(directory_, error);
    if (std::distance(begin(all), end(all)) >= static_cast<ptrdiff_t>(kMost)) {
      return resource_exhausted("this host has " + std::to_string(kMost) +
                                " volumes, and keeps no more: remove some with `shoal volume rm`");
    }
  }
  const std::string directory = directory_ + "/" + name;
  (void)clear(directory);  // of a removal that was interrupted
  SHOAL_TRY(make_directories(path_of(name)));
  // Whoever the container is, it gets there.
  for (const std::string& each : {directory_, directory, path_of(name)}) chmod(each.c_str(), 0755);
  containers::Volume volume;
  volume.set_version(kVersion);
  volume.set_name(name);
  volume.mutable_labels()->insert(labels.begin(), labels.end());
  volume.set_created_at(wall_now());
  SHOAL_TRY(write_file_atomic(directory + "/volume", volume.SerializeAsString()));
  volume.set_path(path_of(name));
  return volume;
}

Result<containers::Volume> Volumes::find(const std::string& name) const {
  containers::Volume volume;
  // What is no name may lead out of the directory.
  const bool named = check_volume_name(name).ok();
  const std::string path = directory_ + "/" + name + "/volume";
  const auto record = named ? read_file(path) : Result<std::string>(not_found(name));
  if (!record && record.error().code == ErrorClass::kNotFound) {
    return not_found("no such volume: " + name.substr(0, 64) + ": see `shoal volume ls`");
  }
  if (!record) return record.error().wrap("cannot read the record of volume " + name);
  if (!volume.ParseFromString(*record)) {
    return data_loss("the record of volume " + name + " is damaged: copy its files from " +
                     path_of(name) + ", then delete " + path);
  }
  if (volume.version() > kVersion) {
    return unimplemented("volume " + name + " has record version " +
                         std::to_string(volume.version()) + ", and this shoald reads up to " +
                         std::to_string(kVersion) + ": upgrade Shoal");
  }
  volume.set_path(path_of(name));
  return volume;
}

std::vector<containers::Volume> Volumes::list() const {
  std::vector<containers::Volume> out;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory_, error)) {
    auto volume = find(entry.path().filename());
    if (volume) {
      out.push_back(std::move(*volume));
    } else if (volume.error().code != ErrorClass::kNotFound) {
      log::warn("volumes", "skipped an unreadable volume error=\"{}\"", volume.error().message);
    }
  }
  std::sort(out.begin(), out.end(),
            [](const auto& a, const auto& b) { return a.name() < b.name(); });
  return out;
}

Status Volumes::remove(const std::string& name) {
  SHOAL_TRY(find(name));
  SHOAL_TRY(remove_file(directory_ + "/" + name + "/volume"));
  const std::error_code error = clear(directory_ + "/" + name);
  if (!error) return ok_status();
  return internal_error("the files of volume " + name + " cannot be removed: " + error.message());
}

Status Volumes::fill(const std::string& name, const std::vector<containerd::Mount>& rootfs,
                     const std::string& target, const std::stop_token& stop) const {
  const std::string data = path_of(name);
  std::error_code error;
  const std::string filling = directory_ + "/" + name + "/filling";
  if (!std::filesystem::exists(filling, error)) {
    if (!std::filesystem::is_empty(data, error)) return ok_status();
    const Result<UniqueFd> root = open_image_root(rootfs);
    if (!root) return root.error().wrap("volume " + name + " needs volume-nocopy");
    const UniqueFd from = open_inside(*root, target, O_PATH | O_DIRECTORY);
    if (!from.valid()) return ok_status();  // the image has nothing there
    SHOAL_TRY(copy_whole(from, filling, stop));
  }
  return move_into(filling, data, stop);
}

}  // namespace shoal::worker
