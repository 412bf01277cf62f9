#include "containers/volumes/copy_marks.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <set>
#include <utility>

#include "base/runtime/file_tree.h"
#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "containers/host/bind_source.h"
#include "containers/table/container.h"
#include "containers/table/container_table.h"
#include "containers/volumes/bound_volumes.h"
#include "containers/volumes/service_marker.h"
#include "containers/volumes/volumes.h"
#include "model/spec/task_spec.h"

namespace shoal::worker {
namespace {

constexpr int kMaxCopiesSetAside = 100;  // of one name

bool names_a_path(const std::string& name) { return name.starts_with('/'); }

bool is_plain_volume(const containers::Volume& volume) {
  return volume.plugin().empty() && volume.options().empty();
}

// Storage that cannot be read may have files. A new file system has only lost+found.
bool holds_files(const std::string& path) {
  struct stat found{};
  if (stat(path.c_str(), &found) != 0) return errno != ENOENT && errno != ENOTDIR;
  if (!S_ISDIR(found.st_mode)) return found.st_size != 0;
  std::error_code error;
  for (std::filesystem::directory_iterator at(path, error), end; at != end; at.increment(error)) {
    if (at->path().filename() != "lost+found") return true;
  }
  return static_cast<bool>(error);
}

// Creates an empty directory or file with the owner and the mode of `model`.
Status make_empty_like(const std::string& model, const std::string& path) {
  struct stat found{};
  const auto create = [&] {
    return S_ISDIR(found.st_mode) ? mkdir(path.c_str(), 0700) : mknod(path.c_str(), S_IFREG, 0);
  };
  if (stat(model.c_str(), &found) == 0 && create() == 0 &&
      chown(path.c_str(), found.st_uid, found.st_gid) == 0 &&
      chmod(path.c_str(), found.st_mode & ALLPERMS) == 0) {
    return ok_status();
  }
  return internal_error(format("cannot create {}: {}", path, std::strerror(errno)));
}

// Moves `files` to the place of `empty`, and leaves an empty directory or file behind.
Status swap_with_empty(const std::string& files, const std::string& empty) {
  if (renameat2(AT_FDCWD, files.c_str(), AT_FDCWD, empty.c_str(), RENAME_EXCHANGE) != 0) {
    // Some file systems cannot exchange two names, and `empty` may be missing.
    SHOAL_TRY(rename_durably(files, empty));
    SHOAL_TRY(make_empty_like(empty, files));
  }
  SHOAL_TRY(sync_directory_of(files));
  return sync_directory_of(empty);
}

}  // namespace

Status CopyMarks::load() {
  if (loaded_) return ok_status();
  containers::CopyMarksFile file;
  const auto check = [&](const std::string& content) -> Status {
    // The version is the last field, so a truncated file has none.
    if (!file.ParseFromString(content) || file.version() == 0) {
      return data_loss(format("{} is damaged", path_));
    }
    if (file.version() <= kVersion) return ok_status();
    return unimplemented(format("{} has version {}, and this shoald reads up to {}: upgrade Shoal",
                                path_, file.version(), kVersion));
  };
  SHOAL_TRY(MirroredFile(path_).repair_or_advise(
      check, "after which this node takes its outdated copies for live ones"));
  for (const containers::CopyMarksFile::Entry& stored : file.entries()) {
    Entry& entry = entries_[stored.name()];
    entry.last_order = stored.last_order();
    entry.original = stored.original();
    if (!stored.outdated()) continue;
    const Result<NodeId> node = NodeId::parse(stored.moved_to());
    entry.mark = manager::OutdatedMark{node ? *node : NodeId(), stored.moved_to_name(),
                                       stored.move(), WallTime{stored.marked_at()}};
  }
  loaded_ = true;
  return ok_status();
}

Status CopyMarks::save(const std::string& name, Entry entry) {
  Entries entries = entries_;
  if (entries.size() >= kMaxEntries) {
    std::erase_if(entries, [this](const auto& each) { return !has_files(each.first); });
  }
  if (entries.size() >= kMaxEntries) {
    std::erase_if(entries, [](const auto& each) { return !each.second.mark; });
  }
  entries.erase(name);
  if (entries.size() >= kMaxEntries) {
    return resource_exhausted(
        format("this node has {} outdated copies: remove some of those that `shoal volume ls "
               "--all-nodes` lists",
               kMaxEntries));
  }
  if (entry.mark || !entry.last_order.empty() || !entry.original.empty()) {
    entries[name] = std::move(entry);
  }
  containers::CopyMarksFile file;
  file.set_version(kVersion);
  for (const auto& [key, each] : entries) {
    containers::CopyMarksFile::Entry& stored = *file.add_entries();
    stored.set_name(key);
    stored.set_last_order(each.last_order);
    stored.set_original(each.original);
    if (!each.mark) continue;
    stored.set_outdated(true);
    stored.set_moved_to(each.mark->moved_to.str());
    stored.set_moved_to_name(each.mark->moved_to_name);
    stored.set_move(each.mark->move);
    stored.set_marked_at(each.mark->at.nanoseconds);
  }
  SHOAL_TRY(MirroredFile(path_).write(file.SerializeAsString()));
  entries_ = std::move(entries);
  return ok_status();
}

std::string CopyMarks::place_of(const std::string& name) const {
  return names_a_path(name) ? name : volumes_.path_of(name);
}

bool CopyMarks::has_files(const std::string& name) const { return holds_files(place_of(name)); }

CopyMarks::Entry CopyMarks::entry_of(const std::string& name) const {
  const auto found = entries_.find(name);
  return found == entries_.end() ? Entry() : found->second;
}

std::string CopyMarks::marked_name(const std::string& name) const {
  if (!names_a_path(name) || entries_.empty() || entry_of(name).mark) return name;
  const std::set<std::string> remote = remote_mount_points();
  const std::string place = resolve_local_links(name, remote);
  for (const auto& [other, entry] : entries_) {
    if (entry.mark && is_path_within(place, resolve_local_links(place_of(other), remote))) {
      return other;
    }
  }
  return name;
}

// A bind of a directory above the copy does not count, because monitoring agents bind "/".
std::string CopyMarks::user_of(const std::string& name) const {
  std::vector<std::pair<std::string, std::string>> mounted;  // a path, and the container's name
  {
    const std::lock_guard lock(table_.mutex());
    for (const auto& [id, container] : table_.all()) {
      if (!container->is_active() && container->settled) continue;
      for (const containers::Mount& mount : container->spec().mounts()) {
        std::string path = bound_host_path(mount);
        if (path.empty() && mount.type() == "volume") path = volumes_.path_of(mount.source());
        if (names_a_path(path)) mounted.emplace_back(std::move(path), container->spec().name());
      }
    }
  }
  const std::set<std::string> remote = remote_mount_points();
  const std::string place = resolve_local_links(place_of(name), remote);
  for (const auto& [path, container] : mounted) {
    if (is_path_within(resolve_local_links(path, remote), place)) return container;
  }
  return "";
}

bool CopyMarks::is_shared(const std::string& name) const {
  if (!names_a_path(name)) {
    const Result<containers::Volume> volume = volumes_.find(name);
    return volume && !is_plain_volume(*volume);
  }
  const std::set<std::string> remote = remote_mount_points();
  const std::string place = resolve_local_links(name, remote);
  return std::ranges::any_of(
      remote, [&](const std::string& point) { return is_path_within(place, point); });
}

Result<std::vector<manager::DataCopy>> CopyMarks::list() {
  std::unique_lock lock(mutex_);
  SHOAL_TRY(load());
  const Entries entries = entries_;
  lock.unlock();
  std::vector<manager::DataCopy> out;
  const auto describe = [&](const std::string& name, std::string original, WallTime created) {
    const auto entry = entries.find(name);
    if (entry != entries.end() && entry->second.mark) {
      const manager::OutdatedMark& mark = *entry->second.mark;
      return manager::DataCopy{name, manager::CopyState::kOutdated, mark.at, mark.moved_to};
    }
    if (original.empty()) return manager::DataCopy{name};
    return manager::DataCopy{name, manager::CopyState::kSetAside, created, {}, std::move(original)};
  };
  for (const containers::Volume& volume : volumes_.list(Volumes::Unreadable::kIgnore)) {
    const std::string& name = volume.name();
    // The files of a disk are visible only while it is mounted.
    const auto device = volume.options().find("device");
    const bool is_disk = volume.plugin().empty() && device != volume.options().end() &&
                         device->second.starts_with("/dev/");
    if (!is_disk && (!is_plain_volume(volume) || !has_files(name))) continue;
    manager::DataCopy copy = describe(name, manager::original_of_copy(name), {volume.created_at()});
    const bool is_named = !volume.labels().contains(Volumes::kAnonymousLabel) ||
                          may_exist(service_marker(volumes_, name));
    if (is_named || copy.state != manager::CopyState::kLive) out.push_back(std::move(copy));
  }
  for (const auto& [name, entry] : entries) {
    if (!names_a_path(name) || (!entry.mark && entry.original.empty())) continue;
    struct stat found{};  // A rename sets the ctime.
    // A file server may never answer.
    if (!is_shared(name) && (!has_files(name) || stat(name.c_str(), &found) != 0)) continue;
    out.push_back(
        describe(name, entry.original, WallTime() + std::chrono::seconds(found.st_ctime)));
  }
  // A restored cluster follows a mark, also after the old copy was removed.
  for (const auto& [name, entry] : entries) {
    if (!entry.mark || std::ranges::contains(out, name, &manager::DataCopy::name)) continue;
    out.push_back(describe(name, "", {}));
    out.back().only_mark = true;
  }
  return out;
}

Result<std::optional<manager::OutdatedMark>> CopyMarks::mark_of(const std::string& name) {
  const std::lock_guard lock(mutex_);
  SHOAL_TRY(load());
  return entry_of(marked_name(name)).mark;
}

Status CopyMarks::mark_outdated(const std::string& name, const manager::OutdatedMark& mark) {
  const std::lock_guard lock(mutex_);
  SHOAL_TRY(load());
  return save(name, {.mark = mark, .last_order = entry_of(name).last_order});
}

Status CopyMarks::clear(const std::string& name, const std::string& move) {
  const std::lock_guard lock(mutex_);
  SHOAL_TRY(load());
  const Entry entry = entry_of(name);
  if (!entry.mark || (!move.empty() && entry.mark->move != move)) return ok_status();
  return save(name, {.last_order = entry.last_order});
}

Result<std::string> CopyMarks::set_aside(const std::string& name) {
  const std::lock_guard lock(mutex_);
  SHOAL_TRY(load());
  return move_aside(name);
}

Result<std::string> CopyMarks::move_aside(const std::string& name) {
  if (!has_files(name)) return std::string();
  const std::lock_guard turn(turn_);
  // The link stays, and leads to the empty directory.
  const std::string files = resolve_local_links(place_of(name), remote_mount_points());
  for (int number = 1; number <= kMaxCopiesSetAside; ++number) {
    std::string kept = manager::set_aside_name(names_a_path(name) ? files : name, number);
    if (names_a_path(name)) {
      if (may_exist(kept)) continue;
      SHOAL_TRY(save(kept, {.original = name}));
      SHOAL_TRY(make_empty_like(files, kept));
    } else {
      if (volumes_.find(kept)) continue;
      SHOAL_TRY(check_volume_name(kept));
      SHOAL_TRY(volumes_.make(kept, {}));
    }
    if (const Status swapped = swap_with_empty(files, place_of(kept)); !swapped) {
      remove_if_empty(kept);
      return swapped.error().wrap(format("cannot set {} aside", manager::storage_title(name)));
    }
    log::info("volumes", "set a copy aside name={} kept={}", name, kept);
    return kept;
  }
  return resource_exhausted(format("{} has {} copies that were set aside: remove some of them",
                                   manager::storage_title(name), kMaxCopiesSetAside));
}

// With turn_ held.
void CopyMarks::remove_if_empty(const std::string& name) {
  std::error_code error;
  if (!std::filesystem::is_empty(place_of(name), error)) return;
  if (names_a_path(name)) {
    std::filesystem::remove(name, error);
  } else {
    (void)volumes_.remove(name);  // An empty volume does no harm.
  }
}

Status CopyMarks::bring_back(const manager::CopyOrder& order) {
  const std::string& source = order.source;
  if (!has_files(source)) {
    // The daemon has stopped between the exchange and its record.
    if (entry_of(source).last_order == order.id) return ok_status();
    return conflict(
        format("{} has no files on this node: choose a copy from `shoal volume ls "
               "--all-nodes`",
               manager::storage_title(source)));
  }
  if (const std::string user = user_of(source); !user.empty()) {
    return conflict(format("waiting for container {} to stop, because it uses {}", user,
                           manager::storage_title(source)))
        .because(ErrorReason::kSecondWriter);
  }
  SHOAL_TRY(save(source, {.last_order = order.id, .original = order.name}));
  SHOAL_TRY(move_aside(order.name));
  const std::lock_guard turn(turn_);
  if (!names_a_path(order.name)) SHOAL_TRY(volumes_.make(order.name, {}));
  SHOAL_TRY(swap_with_empty(place_of(source),
                            resolve_local_links(place_of(order.name), remote_mount_points())));
  remove_if_empty(source);
  log::info("volumes", "brought a copy back name={} from={}", order.name, source);
  return ok_status();
}

Status CopyMarks::carry_out(const manager::CopyOrder& order, manager::CopyStep step) {
  if (step == manager::CopyStep::kUse) return ok_status();
  // A mark may be on a directory around the path, and an earlier step may have removed it.
  const std::string marked = marked_name(order.name);
  if (step == manager::CopyStep::kSetAside) SHOAL_TRY(move_aside(marked));
  if (step == manager::CopyStep::kBringBack) SHOAL_TRY(bring_back(order));
  if (marked != order.name) SHOAL_TRY(save(marked, {}));
  return save(order.name, {.last_order = order.id});
}

Status CopyMarks::admit(const containers::ContainerSpec& spec, manager::CopyOrders task,
                        Phase phase) {
  using Kind = manager::CopyOrder::Kind;
  std::set<std::string> names;
  for (const containers::Mount& mount : spec.mounts()) {
    const std::string path = bound_host_path(mount);
    if (names_a_path(path)) names.insert(path);
    if (mount.type() == "volume" && !mount.source().empty()) names.insert(mount.source());
  }
  if (names.empty()) return ok_status();
  for (manager::CopyOrder& order : task.orders) {
    // By now, the files are those of the image or of another task that starts with this one.
    if (phase == Phase::kStart && order.kind == Kind::kEmpty) order.kind = Kind::kRecorded;
  }
  const std::lock_guard lock(mutex_);
  SHOAL_TRY(load());
  std::vector<std::pair<manager::CopyOrder, manager::CopyStep>> steps;
  bool is_deferred = false;
  for (const std::string& name : names) {
    const manager::CopyOrder order = task.of(name);
    const std::string marked = marked_name(name);
    manager::CopyFacts facts{.mark = entry_of(marked).mark,
                             .last_order = entry_of(name).last_order};
    const bool is_ordered = order.kind == Kind::kEmpty || order.kind == Kind::kChosen;
    if (!facts.mark &&
        (!is_ordered || std::ranges::count(spec.shared_paths(), name) != 0 || is_shared(name))) {
      continue;
    }
    facts.has_files = has_files(marked);
    facts.user = user_of(marked);
    const Result<manager::CopyStep> step = manager::judge_copy(task, name, facts);
    if (step) {
      steps.emplace_back(order, *step);
    } else if (phase == Phase::kCreate && step.error().reason == ErrorReason::kSecondWriter) {
      is_deferred = true;  // The predecessor stops only when this task is ready.
    } else {
      return step.error();
    }
  }
  if (is_deferred) return ok_status();
  for (const auto& [order, step] : steps) SHOAL_TRY(carry_out(order, step));
  return ok_status();
}

}  // namespace shoal::worker
