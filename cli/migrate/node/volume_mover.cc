#include "cli/migrate/node/volume_mover.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cstring>
#include <filesystem>
#include <set>

#include "base/runtime/files.h"
#include "base/runtime/program.h"
#include "base/runtime/unique_fd.h"
#include "cli/migrate/node/survey.h"
#include "cli/migrate/plan/situation.h"
#include "model/spec/container_rules.h"

namespace shoal::cli::migrate {
namespace {

namespace fs = std::filesystem;

constexpr char kCopying[] = "copying";
constexpr char kCopied[] = "copied";
constexpr char kMovedState[] = "moved";
constexpr char kReturned[] = "returned";
constexpr char kStateSuffix[] = ".state";
constexpr std::chrono::hours kCopyTime(24 * 7);
constexpr uint64_t kBlockBytes = 512;

std::string files_of(const Value& volume) { return text_at(volume, "Mountpoint"); }
std::string incoming_of(const Value& volume) { return files_of(volume) + ".shoal-migration"; }

// What cannot be examined may exist.
bool may_exist(const std::string& path) {
  struct stat found {};
  return lstat(path.c_str(), &found) == 0 || errno != ENOENT;
}

Status rename_durably(const std::string& from, const std::string& to) {
  if (rename(from.c_str(), to.c_str()) == 0) return sync_directory_of(to);
  const std::string reason = std::strerror(errno);
  return internal_error("cannot rename " + from + " to " + to + ": " + reason);
}

Result<Value> create_like(Engine& engine, const Value& volume) {
  const Value request = Value::object({{"Name", text_at(volume, "Name")},
                                       {"Driver", text_at(volume, "Driver")},
                                       {"DriverOpts", members_at(volume, "Options")},
                                       {"Labels", members_at(volume, "Labels")}});
  return engine.post("/volumes/create", request);
}

// A rollback replaces the directory, which would not work with a link or a mount.
Status check_replaceable(const std::string& path) {
  struct statx found {};
  if (statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW, STATX_TYPE, &found) != 0) {
    const std::string reason = std::strerror(errno);
    return internal_error("cannot read " + path + ": " + reason);
  }
  if (S_ISDIR(found.stx_mode) && (found.stx_attributes & STATX_ATTR_MOUNT_ROOT) == 0) {
    return ok_status();
  }
  return invalid_argument(path + " is a link or a mount point: give the service a bind mount of " +
                          "that data in place of the volume");
}

// The service still runs, so files may vanish meanwhile.
uint64_t disk_usage(const std::string& directory) {
  uint64_t bytes = 0;
  std::vector<fs::path> pending = {directory};
  while (!pending.empty()) {
    std::error_code error;
    fs::directory_iterator entry(pending.back(), error);
    pending.pop_back();
    for (; !error && entry != fs::directory_iterator(); entry.increment(error)) {
      struct stat found {};
      if (lstat(entry->path().c_str(), &found) != 0) continue;
      const bool is_directory = S_ISDIR(found.st_mode);
      const uint64_t names = is_directory ? 1 : std::max<uint64_t>(found.st_nlink, 1);
      bytes += static_cast<uint64_t>(found.st_blocks) * kBlockBytes / names;
      if (is_directory) pending.push_back(entry->path());
    }
  }
  return bytes;
}

// Compares the times of the last inode changes, which no program can set. Errors count as changes.
bool changed_after(const std::string& directory, const std::string& reference) {
  const auto change_time = [](const fs::path& path) -> std::optional<std::pair<time_t, int64_t>> {
    struct stat found {};
    if (lstat(path.c_str(), &found) != 0) return {};
    return std::pair(found.st_ctim.tv_sec, found.st_ctim.tv_nsec);
  };
  const auto limit = change_time(reference);
  const auto changed = [&](const fs::path& path) {
    const auto time = change_time(path);
    return !time || !limit || *time > *limit;
  };
  std::error_code error;
  for (fs::recursive_directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error)) {
    if (changed(entry->path())) return true;
  }
  return error || changed(directory);
}

Result<uint64_t> space_for_volumes(Engine& engine) {
  const Value info = SHOAL_TRY(engine.get("/info"));
  fs::path path = fs::path(text_at(info, "DockerRootDir")) / "volumes";
  while (!may_exist(path) && path.has_relative_path()) path = path.parent_path();
  std::error_code error;
  const fs::space_info space = fs::space(path, error);
  if (error) return internal_error("cannot read the free space of " + path.string());
  return uint64_t{space.available};
}

}  // namespace

bool VolumeMover::Sides::is_plain() const {
  return (!docker || is_plain_volume(*docker)) && (!shoal || is_plain_volume(*shoal));
}

bool VolumeMover::Sides::needs_take() const {
  return is_plain() && docker && !(shoal && state == kMovedState);
}

// A task may have created the volume on a node that the migration did not know.
bool VolumeMover::Sides::needs_return() const {
  return is_plain() && shoal && (state == kMovedState || (state.empty() && !docker));
}

Result<Value> VolumeMover::states() {
  Value states = Value::Object();
  std::error_code error;
  for (fs::directory_iterator entry(directory_, error), end; !error && entry != end;
       entry.increment(error)) {
    if (entry->path().extension() != kStateSuffix) continue;
    const std::string name = entry->path().stem();
    const Result<std::string> state = read_file(entry->path());
    if (!state) continue;
    put_entry(states, "", name, *state == kCopied ? SHOAL_TRY(inspect(name)).state : *state);
  }
  return states;
}

Result<Value> VolumeMover::measure(const std::vector<std::string>& names, bool back) {
  Value result = Value::object({{"Sizes", Value::Object()}});
  for (const std::string& name : names) {
    const Sides sides = SHOAL_TRY(inspect(name));
    const std::optional<Value>& source = back ? sides.shoal : sides.docker;
    if (!source || !(back ? sides.needs_return() : sides.needs_take())) continue;
    SHOAL_TRY(check_replaceable(files_of(*source)));
    put_entry(result, "Sizes", name, disk_usage(files_of(*source)));
  }
  put(result, "Free", SHOAL_TRY(space_for_volumes(back ? docker_ : shoal_)));
  return result;
}

Status VolumeMover::declare(const std::string& name) {
  const Sides sides = SHOAL_TRY(inspect(name));
  if (sides.docker && !sides.shoal && !sides.is_plain()) {
    SHOAL_TRY(create_like(shoal_, *sides.docker));
  }
  return ok_status();
}

Status VolumeMover::take(const std::string& name) {
  const Sides sides = SHOAL_TRY(inspect(name));
  if (!sides.is_plain()) return ok_status();
  if (sides.shoal && sides.state != kMovedState && sides.state != kCopying) {
    return already_exists("Shoal already has a volume " + name);
  }
  if (!sides.needs_take()) return set_state(name, kMovedState);
  SHOAL_TRY(set_state(name, kCopying));
  const Value to = SHOAL_TRY(create_like(shoal_, *sides.docker));
  const std::string copy = SHOAL_TRY(copy_beside(*sides.docker, to));
  SHOAL_TRY(set_state(name, kCopied));
  // This replaces an empty directory, and fails for any other.
  SHOAL_TRY(rename_durably(copy, files_of(to)));
  return set_state(name, kMovedState);
}

Result<std::string> VolumeMover::give_back(const std::string& name) {
  const Sides sides = SHOAL_TRY(inspect(name));
  if (!sides.is_plain()) return std::string();
  std::string note;
  if (sides.needs_return()) {
    note = SHOAL_TRY(copy_back(name, *sides.shoal));
  } else if (sides.shoal && sides.state == kReturned) {
    if (changed_after(files_of(*sides.shoal), state_path(name))) {
      SHOAL_TRY(set_state(name, ""));
      return "Shoal's volume " + name + " changed after it was copied back, so it stays in Shoal.";
    }
  } else if (sides.shoal) {
    std::error_code error;
    if (sides.state != kCopying || !fs::is_empty(files_of(*sides.shoal), error)) {
      return "Shoal's volume " + name + " is no copy of Docker's, so it stays in Shoal.";
    }
  }
  // The services must start in Swarm even if, say, a stopped container still holds the volume.
  // It can then get new data, so the migration gives up its claim to it.
  const Status removed = sides.shoal ? shoal_.remove("/volumes/" + name) : ok_status();
  SHOAL_TRY(set_state(name, ""));
  if (removed) return note;
  return note + " An outdated copy stays in Shoal (" + removed.error().message + ").";
}

Result<VolumeMover::Sides> VolumeMover::inspect(const std::string& name) {
  SHOAL_TRY(check_volume_name(name));
  Sides sides;
  sides.docker = SHOAL_TRY(docker_.find("/volumes/" + name));
  sides.shoal = SHOAL_TRY(shoal_.find("/volumes/" + name));
  const Result<std::string> state = read_file(state_path(name));
  if (!state && state.error().code != ErrorClass::kNotFound) return state.error();
  if (state) sides.state = *state;
  if (!std::set<std::string>{"", kCopying, kCopied, kMovedState, kReturned}.contains(sides.state)) {
    return data_loss("the state of volume " + name + " in " + directory_ +
                     " is damaged, or a newer version of Shoal wrote it");
  }
  if (sides.state == kCopied) {
    sides.state = sides.shoal && !may_exist(incoming_of(*sides.shoal)) ? kMovedState : kCopying;
  }
  return sides;
}

std::string VolumeMover::state_path(const std::string& name) const {
  return directory_ + "/" + name + kStateSuffix;
}

Status VolumeMover::set_state(const std::string& name, std::string_view state) {
  const std::string path = state_path(name);
  if (!state.empty()) return write_file_atomic(path, state);
  SHOAL_TRY(remove_file(path));
  return sync_directory_of(path);
}

Result<std::string> VolumeMover::copy_beside(const Value& from, const Value& to) {
  const std::string name = text_at(from, "Name");
  if (!files_of(from).starts_with('/') || !files_of(to).starts_with('/') || !is_plain_volume(to)) {
    return internal_error("volume " + name + " has no directory on this host");
  }
  const std::string copy = incoming_of(to);
  std::error_code error;
  const auto copy_files = [&]() -> Status {
    for (Engine* engine : {&docker_, &shoal_}) SHOAL_TRY(check_volume_unused(*engine, name));
    fs::remove_all(copy, error);  // what an interrupted copy has left
    if (error) return internal_error("cannot remove " + copy + ": " + error.message());
    SHOAL_TRY(run_program({"cp", "-a", "--reflink=auto", "-T", "--", files_of(from), copy},
                          kCopyTime, {}));
    const UniqueFd made(open(copy.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (syncfs(made.get()) != 0) return internal_error("cannot write " + copy + " to the disk");
    // A container that started meanwhile may have changed what was copied.
    for (Engine* engine : {&docker_, &shoal_}) SHOAL_TRY(check_volume_unused(*engine, name));
    return ok_status();
  };
  const Status copied = copy_files();
  if (copied) return copy;
  fs::remove_all(copy, error);
  return copied.error().wrap("cannot copy volume " + name);
}

Result<std::string> VolumeMover::copy_back(const std::string& name, const Value& from) {
  SHOAL_TRY(set_state(name, kMovedState));
  const Value to = SHOAL_TRY(create_like(docker_, from));
  const std::string copy = SHOAL_TRY(copy_beside(from, to));
  const std::string files = files_of(to);
  std::string note;
  std::error_code error;
  if (may_exist(files) && !fs::is_empty(files, error)) {
    std::string kept = files + ".before-rollback";
    for (int number = 2; may_exist(kept); ++number) {
      kept = files + ".before-rollback-" + std::to_string(number);
    }
    SHOAL_TRY(rename_durably(files, kept));
    note = "Docker's older files are in " + kept + ".";
  }
  SHOAL_TRY(rename_durably(copy, files));
  SHOAL_TRY(set_state(name, kReturned));
  return note;
}

}  // namespace shoal::cli::migrate
