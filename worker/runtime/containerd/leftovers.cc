// Removes what a killed daemon left half-done; see containers.h. This runs during adoption, before
// any container can be created.
//
// A container is created in the order directory, snapshot, record, and removed in the order task,
// snapshot, record, directory. A missing part does not prove that a daemon was killed, because
// containerd may have lost it. So the other parts are deleted only if the marker "removed" exists,
// or if they hold no log and no file. containers_adopt.cc handles tasks.
#include <filesystem>
#include <set>
#include <string_view>
#include <vector>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "worker/runtime/container.h"
#include "worker/runtime/containerd/task_calls.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/files/mount_namespace.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "containers";
constexpr std::chrono::minutes kWalkTime{5};  // for the snapshots of kMostContainers on a slow disk

bool is_container_id(std::string_view name) {
  constexpr size_t kIdDigits = 64;
  return name.size() == kIdDigits && name.find_first_not_of("0123456789abcdef") == name.npos;
}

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

bool has_log(const std::string& directory) { return !file_names_in(directory + "/log").empty(); }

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

}  // namespace

// `stored` holds the ids of all records, including those that this daemon cannot read.
void Containers::remove_leftovers(const std::set<std::string>& stored) {
  containerd::WalkSnapshotsRequest request;
  request.set_snapshotter(kSnapshotter);
  using Info = containerd::WalkSnapshotsResponse::Info;
  bool any = false;
  std::set<std::string> writable;
  const Status walked = containerd_.each(kWalkSnapshots, request, kWalkTime,
                                         [&](const containerd::WalkSnapshotsResponse& response) {
                                           for (const Info& info : response.info()) {
                                             any = true;
                                             if (info.kind() == Info::ACTIVE)
                                               writable.insert(info.name());
                                           }
                                         });
  if (!walked) return log::warn(kLog, "cannot list snapshots error={}", walked.error().message);
  // A containerd without even an image layer may be the wrong one, or may lack its disk. Nothing
  // follows from what it does not have.
  if (!any) return;
  for (const std::string& id : stored) {
    const std::string directory = places_.directory + "/" + id;
    if (writable.contains(id) || (has_log(directory) && !is_marked_removed(directory))) continue;
    // Not on this thread: the holder of the container's turn may be waiting for the adoption.
    crew_.post([this, id] { finish_removal(id); });
  }
  std::set<std::string> ids = writable;
  for (std::string& name : file_names_in(places_.directory)) ids.insert(std::move(name));
  for (const std::string& id : ids) {
    if (is_container_id(id) && !stored.contains(id)) remove_leftover(id, writable.contains(id));
  }
}

// Handles the snapshot and the directory of a container that has no record.
void Containers::remove_leftover(const std::string& id, bool has_snapshot) {
  const std::string directory = places_.directory + "/" + id;
  if (!is_marked_removed(directory) &&
      (has_log(directory) || (has_snapshot && !is_snapshot_unchanged(containerd_, id)))) {
    return log::warn(kLog,
                     "kept the files of a container that containerd does not know; delete them if "
                     "you do not need them id={} directory={} snapshot={} namespace={}",
                     id, directory, has_snapshot ? id : "-", containerd_.space());
  }
  const auto remove_both = [&]() -> Status {
    containerd::RemoveSnapshotRequest request;
    request.set_snapshotter(kSnapshotter);
    request.set_key(id);
    if (has_snapshot) SHOAL_TRY(containerd_.call(kRemoveSnapshot, request));
    SHOAL_TRY(check_nothing_mounted(directory));
    std::error_code error;
    std::filesystem::remove_all(directory, error);
    return error ? Status(internal_error(error.message())) : ok_status();
  };
  if (const Status removed = remove_both(); !removed) {
    return log::warn(kLog, "cannot remove the leftovers of a container id={} error={}", id,
                     removed.error().message);
  }
  log::info(kLog, "removed the leftovers of a container id={}", id);
}

// A full disk must not prevent a removal. Without the marker, a crash only leaves more files.
void Containers::mark_removed(const Ptr& of) const {
  (void)write_file_atomic(table_.directory_of(of) + kRemovedMarker, "", 0600, Outlives::kProcess);
}

void Containers::finish_removal(const std::string& id) {
  std::unique_lock lock(table_.mutex());
  const auto found = table_.all().find(id);
  if (found == table_.all().end()) return;
  const Ptr of = found->second;
  lock.unlock();
  const std::lock_guard turn(of->turn);
  lock.lock();
  if (of->gone || !of->settled || of->is_running()) return;
  lock.unlock();
  if (const Status removed = remove_now(of); !removed) {
    return log::warn(kLog, "cannot remove a container id={} name={} error={}", id,
                     of->spec().name(), removed.error().message);
  }
  log::info(kLog, "finished removing a container id={} name={}", id, of->spec().name());
}

}  // namespace shoal::worker
