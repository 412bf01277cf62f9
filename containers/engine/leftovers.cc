#include "containers/engine/leftovers.h"

#include <filesystem>
#include <string_view>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "containers/containerd/task_calls.h"
#include "containers/host/docker_directory.h"
#include "containers/host/mount_namespace.h"
#include "containers/images/image_writer.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "containers";
constexpr std::chrono::minutes kWalkTime{5};  // for the snapshots of kMostContainers on a slow disk

std::vector<std::string> file_names_in(const std::string& directory) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    names.push_back(it->path().filename());
  }
  return names;
}

constexpr char kRemovedMarker[] = "/removed";

bool is_marked_removed(const std::string& directory) {
  std::error_code error;
  return std::filesystem::exists(directory + kRemovedMarker, error);
}

bool has_log(const std::string& root, const std::string& id) {
  return !file_names_in(root + "/" + id + "/log").empty() ||
         !file_names_in(docker_container_directory(root, id)).empty();
}

// Returns false if that cannot be established.
bool is_snapshot_unchanged(Containerd& client, const std::string& id) {
  const auto snapshot = snapshot_mounts(client, id);
  if (!snapshot || snapshot->empty()) return false;
  constexpr std::string_view kUpper = "upperdir=";
  for (const std::string& option : snapshot->front().options()) {
    std::error_code error;
    if (!option.starts_with(kUpper)) continue;
    return std::filesystem::is_empty(option.substr(kUpper.size()), error) && !error;
  }
  return false;
}

// Handles the snapshot and the directory of a container that has no record.
void remove_leftover(Containerd& client, const std::string& root, const std::string& id,
                     bool has_snapshot) {
  const std::string directory = root + "/" + id;
  if (!is_marked_removed(directory) &&
      (has_log(root, id) || (has_snapshot && !is_snapshot_unchanged(client, id)))) {
    return log::warn(kLog,
                     "kept the files of a container that containerd does not know; delete them if "
                     "you do not need them id={} directory={} snapshot={} namespace={} logs={}",
                     id, directory, has_snapshot ? id : "-", client.space(),
                     docker_container_directory(root, id));
  }
  const auto remove_both = [&]() -> Status {
    containerd::RemoveSnapshotRequest request;
    request.set_snapshotter(kSnapshotter);
    request.set_key(id);
    if (has_snapshot) SHOAL_TRY(client.call(kRemoveSnapshot, request));
    SHOAL_TRY(check_nothing_mounted(directory));
    return remove_container_directories(root, id);
  };
  if (const Status removed = remove_both(); !removed) {
    return log::warn(kLog, "cannot remove the leftovers of a container id={} error={}", id,
                     removed.error().message);
  }
  log::info(kLog, "removed the leftovers of a container id={}", id);
}

}  // namespace

bool is_container_id(std::string_view name) {
  constexpr size_t kIdDigits = 64;
  return name.size() == kIdDigits && name.find_first_not_of("0123456789abcdef") == name.npos;
}

std::vector<std::string> remove_leftovers(Containerd& client, const std::string& root,
                                          const std::set<std::string>& stored) {
  containerd::WalkSnapshotsRequest request;
  request.set_snapshotter(kSnapshotter);
  using Info = containerd::WalkSnapshotsResponse::Info;
  bool any = false;
  std::set<std::string> writable;
  const Status walked = client.each(kWalkSnapshots, request, kWalkTime,
                                    [&](const containerd::WalkSnapshotsResponse& response) {
                                      for (const Info& info : response.info()) {
                                        any = true;
                                        if (info.kind() == Info::ACTIVE)
                                          writable.insert(info.name());
                                      }
                                    });
  if (!walked) log::warn(kLog, "cannot list snapshots error={}", walked.error().message);
  // A containerd without even an image layer may be the wrong one, or may lack its disk. Nothing
  // follows from what it does not have.
  if (!walked || !any) return {};
  std::vector<std::string> unfinished;
  for (const std::string& id : stored) {
    const std::string directory = std::filesystem::path(root) / id;
    if (writable.contains(id) || (has_log(root, id) && !is_marked_removed(directory))) continue;
    unfinished.push_back(id);
  }
  std::set<std::string> ids = writable;
  for (std::string& name : file_names_in(root)) ids.insert(std::move(name));
  for (const std::string& id : ids) {
    if (is_container_id(id) && !stored.contains(id)) {
      remove_leftover(client, root, id, writable.contains(id));
    }
  }
  return unfinished;
}

// A full disk must not prevent a removal. Without the marker, a crash only leaves more files.
void mark_removed(const std::string& directory) {
  (void)write_file_atomic(directory + kRemovedMarker, "", 0600, Outlives::kProcess);
}

bool has_containers(const std::string& directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    if (is_container_id(at->path().filename().string())) return true;
  }
  return false;
}

}  // namespace shoal::worker
