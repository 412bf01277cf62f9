#include "cli/migrate/node/volume_mover.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cstring>
#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/program.h"
#include "base/runtime/unique_fd.h"
#include "base/types/format.h"
#include "cli/migrate/node/survey.h"
#include "cli/migrate/plan/situation.h"
#include "model/spec/container_rules.h"

namespace shoal::cli::migrate {
namespace {

namespace fs = std::filesystem;

constexpr std::chrono::hours kCopyTime(24 * 7);
constexpr int kMaxKeptCopies = 100;
constexpr char kIncompleteSuffix[] = ".incomplete-copy";
// An imported volume has this label, with its final name.
constexpr char kImportLabel[] = "copied-from-docker";

std::string files_of(const Value& volume) { return text_at(volume, "Mountpoint"); }
std::string incoming_of(const Value& volume) { return files_of(volume) + ".shoal-migration"; }

Result<Value> create_like(Engine& engine, const Value& volume) {
  const Value request = Value::object({{"Name", text_at(volume, "Name")},
                                       {"Driver", text_at(volume, "Driver")},
                                       {"DriverOpts", members_at(volume, "Options")},
                                       {"Labels", members_at(volume, "Labels")}});
  return engine.post("/volumes/create", request);
}

// A rollback replaces the directory, which would not work with a link or a mount.
Status check_replaceable(const std::string& path) {
  struct statx found{};
  if (statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW, STATX_TYPE, &found) != 0) {
    if (errno == ENOENT) return ok_status();
    const std::string reason = std::strerror(errno);
    return internal_error("cannot read " + path + ": " + reason);
  }
  if (S_ISDIR(found.stx_mode) && (found.stx_attributes & STATX_ATTR_MOUNT_ROOT) == 0) {
    return ok_status();
  }
  return invalid_argument(path + " is a link or a mount point: give the service a bind mount of " +
                          "that data in place of the volume");
}

// A step may have been killed between two renames.
Status ensure_directory(const std::string& path) {
  if (mkdir(path.c_str(), 0755) == 0 || errno == EEXIST) return ok_status();
  const std::string reason = std::strerror(errno);
  return internal_error("cannot create " + path + ": " + reason);
}

Status check_unchanged(const Value& volume, const FileTree& before) {
  const FileTree now = SHOAL_TRY(scan_tree(files_of(volume)));
  if (now.inodes == before.inodes && now.fingerprint == before.fingerprint) return ok_status();
  return conflict("another process has changed " + files_of(volume) + " meanwhile");
}

Error both_have_changed(const std::string& name) {
  return conflict("Docker's copy and Shoal's copy of volume " + name + " have both changed");
}

}  // namespace

Status VolumeMover::lock() {
  const std::string& directory = records_.directory();
  SHOAL_TRY(make_directories(directory));
  SHOAL_TRY(sync_directory_of(directory));
  lock_ = UniqueFd(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (flock(lock_.get(), LOCK_EX) == 0) return ok_status();
  return internal_error("cannot lock " + directory);
}

Result<Value> VolumeMover::states() {
  Value states = Value::Object();
  for (const std::string& name : records_.names()) {
    const Result<std::string> read = records_.state(name);
    const std::string state = read ? *read : "damaged";
    put_entry(states, "", name, state == kCopiedState ? SHOAL_TRY(find(name)).state : state);
  }
  return states;
}

Result<Value> VolumeMover::compare(const std::string& name, const std::string& source) {
  const Sides sides = SHOAL_TRY(inspect(name, source));
  if (sides.newest.empty()) return Value();
  Value facts = Value::object({{"State", sides.state}, {"Newest", sides.newest}});
  for (const Side* side : {&sides.docker, &sides.shoal}) {
    if (!side->exists()) continue;
    const Status unused = check_volume_unused(*side->engine, text_at(side->volume, "Name"));
    if (!unused && unused.error().code != ErrorClass::kConflict) return unused.error();
    Status copyable = check_replaceable(files_of(side->volume));
    if (copyable && side == &sides.shoal) copyable = check_no_unlisted_user(shoal_, name);
    if (!copyable && copyable.error().code == ErrorClass::kUnavailable) return copyable.error();
    const FileTree partial = SHOAL_TRY(scan_tree(incoming_of(side->volume)));
    put(facts, side->name,
        Value::object({{"Path", files_of(side->volume)},
                       {"Bytes", side->tree.bytes},
                       {"Inodes", side->tree.inodes},
                       {"Modified", side->tree.modified},
                       {"Changed", side->condition >= CopyCondition::kChanged},
                       {"InUse", !unused.ok()},
                       {"Problem", copyable ? "" : copyable.error().message},
                       {"PartialBytes", partial.bytes},
                       {"PartialInodes", partial.inodes}}));
  }
  return facts;
}

Status VolumeMover::declare(const std::string& name, bool back) {
  const Sides sides = SHOAL_TRY(find(name));
  const Side& from = back ? sides.shoal : sides.docker;
  const Side& to = back ? sides.docker : sides.shoal;
  if (from.exists() && !to.exists() && !is_plain_volume(from.volume)) {
    SHOAL_TRY(create_like(*to.engine, from.volume));
  }
  return ok_status();
}

Result<std::string> VolumeMover::take(const std::string& name, const std::string& chosen) {
  const Sides sides = SHOAL_TRY(inspect(name));
  if (sides.newest.empty()) return std::string();
  if (chosen.empty() && sides.shoal.exists() && sides.state.empty()) {
    return already_exists("Shoal already has a volume " + name);
  }
  const std::string winner = chosen.empty() ? sides.newest : chosen;
  if (winner == kBothSides) return both_have_changed(name);
  std::string note;
  if (sides.docker.exists() && needs_copy(winner, sides.state, false)) {
    if (!sides.shoal.exists()) SHOAL_TRY(records_.set_state(name, kCopyingState));
    const Copy copy = SHOAL_TRY(copy_beside(sides.docker, sides.shoal));
    note = SHOAL_TRY(set_aside(sides.shoal));
    SHOAL_TRY(records_.record_equal(name, sides.docker.tree, copy.tree));
    SHOAL_TRY(records_.set_state(name, kCopiedState));
    // This replaces an empty directory, and fails for any other.
    SHOAL_TRY(rename_durably(incoming_of(copy.to), files_of(copy.to)));
  } else if (!chosen.empty() || sides.state.empty() || sides.state == kCopyingState) {
    note = SHOAL_TRY(set_aside(winner == kDockerSide ? sides.shoal : sides.docker));
    SHOAL_TRY(records_.record_equal(name, {}, {}));
  }
  SHOAL_TRY(records_.set_state(name, kMovedState));
  return note;
}

Result<std::string> VolumeMover::give_back(const std::string& name, const std::string& chosen) {
  const Sides sides = SHOAL_TRY(inspect(name));
  if (sides.newest.empty()) return std::string();
  const std::string winner = chosen.empty() ? sides.newest : chosen;
  const bool was_copied = sides.state == kMovedState || sides.state == kReturnedState;
  if (winner == kBothSides && was_copied) return both_have_changed(name);
  std::string note;
  if (sides.shoal.exists()) {
    FileTree disposable = sides.shoal.tree;
    if (needs_copy(winner, sides.state, true)) {
      note = SHOAL_TRY(copy_back(name, sides, !chosen.empty()));
    } else if (winner == kBothSides || (sides.state.empty() && chosen.empty())) {
      return "Shoal's volume " + name + " is no copy of Docker's, so it stays in Shoal.";
    } else if (winner == kDockerSide) {
      note = SHOAL_TRY(set_aside(sides.shoal));
      disposable = {};
    }
    SHOAL_TRY(check_unchanged(sides.shoal.volume, disposable));
    // The services must start in Swarm even if, say, a stopped container still holds the volume.
    // It can then get new data, so the migration gives up its claim to it.
    const Status removed = shoal_.remove("/volumes/" + name);
    if (!removed && removed.error().code == ErrorClass::kUnavailable) return removed.error();
    if (!removed) note += " An outdated copy stays in Shoal (" + removed.error().message + ").";
  }
  SHOAL_TRY(records_.set_state(name, ""));
  return note;
}

Status VolumeMover::import_volume(const std::string& name, const std::string& source,
                                  const Value& labels) {
  const Sides sides = SHOAL_TRY(inspect(name, source));
  if (!sides.docker.exists()) return not_found("Docker no longer has volume " + source);
  if (sides.shoal.exists()) {
    if (sides.newest != kDockerSide && sides.newest != kBothSides) return ok_status();
    return already_exists("Shoal now has a volume " + name + ", which differs from Docker's");
  }
  Value model = sides.docker.volume;
  put(model, "Name", name);
  for (const auto& [key, value] : members_at(labels, "")) put_entry(model, "Labels", key, value);
  put_entry(model, "Labels", kImportLabel, name);
  drop_entry(model, "Labels", "com.docker.volume.anonymous");  // A prune would take the copy.
  if (!is_plain_volume(model)) {
    SHOAL_TRY(check_volume_unused(docker_, source));
    SHOAL_TRY(create_like(shoal_, model));
    return ok_status();
  }
  const std::string incomplete = name + kIncompleteSuffix;
  const std::string route = "/volumes/" + incomplete;
  const std::optional<Value> left = SHOAL_TRY(shoal_.find(route));
  if (left && entry_at(*left, "Labels", kImportLabel) != name) {
    return already_exists("the copy needs the name " + incomplete + ", which another volume has");
  }
  if (left) SHOAL_TRY(shoal_.remove(route));
  put(model, "Name", incomplete);
  const Value created = SHOAL_TRY(create_like(shoal_, model));
  Status filled = fill_and_rename(name, sides.docker, created);
  if (!filled) (void)shoal_.remove(route);  // Otherwise the next attempt removes it.
  return filled;
}

Status VolumeMover::fill_and_rename(const std::string& name, const Side& from,
                                    const Value& incomplete) {
  const Side to{&shoal_, kShoalSide, incomplete};
  const Copy copy = SHOAL_TRY(copy_beside(from, to));
  SHOAL_TRY(rename_durably(incoming_of(incomplete), files_of(incomplete)));
  SHOAL_TRY(records_.record_equal(name, from.tree, copy.tree));
  SHOAL_TRY(records_.set_state(name, kMovedState));
  // shoald names a volume after its directory. The rename fails if that volume exists by now.
  const fs::path directory = fs::path(files_of(incomplete)).parent_path();
  return rename_durably(directory, directory.parent_path() / name);
}

Result<FileTree> VolumeMover::incomplete_import(const std::string& name) {
  const std::string route = "/volumes/" + url_text(name) + kIncompleteSuffix;
  const std::optional<Value> left = SHOAL_TRY(shoal_.find(route));
  if (!left) return FileTree();
  return scan_tree(fs::path(files_of(*left)).parent_path());
}

Result<VolumeMover::Sides> VolumeMover::find(const std::string& name, const std::string& source) {
  SHOAL_TRY(check_volume_name(name));
  if (!source.empty()) SHOAL_TRY(check_volume_name(source));
  Sides sides{{&docker_, kDockerSide}, {&shoal_, kShoalSide}};
  for (Side* side : {&sides.docker, &sides.shoal}) {
    const std::string& own = side == &sides.docker && !source.empty() ? source : name;
    side->volume = SHOAL_TRY(side->engine->find("/volumes/" + own)).value_or(Value());
  }
  sides.state = SHOAL_TRY(records_.state(name));
  if (sides.state == kCopiedState) {
    const bool renamed = sides.shoal.exists() && !may_exist(incoming_of(sides.shoal.volume));
    sides.state = renamed ? kMovedState : kCopyingState;
  }
  return sides;
}

Result<VolumeMover::Sides> VolumeMover::inspect(const std::string& name,
                                                const std::string& source) {
  Sides sides = SHOAL_TRY(find(name, source));
  if (sides.docker.exists() && sides.shoal.exists() &&
      !same_definition(sides.docker.volume, sides.shoal.volume)) {
    return already_exists("Shoal's volume " + name + " has another driver or other options");
  }
  for (Side* side : {&sides.docker, &sides.shoal}) {
    if (!side->exists()) continue;
    if (!is_plain_volume(side->volume)) return sides;
    if (!files_of(side->volume).starts_with('/')) {
      return internal_error("volume " + name + " has no directory on this host");
    }
    side->tree = SHOAL_TRY(scan_tree(files_of(side->volume)));
    side->condition = SHOAL_TRY(records_.condition(name, sides.state, side->name, side->tree));
  }
  sides.newest = newest_side(sides.docker.condition, sides.shoal.condition);
  return sides;
}

Status VolumeMover::check_unused(const std::string& name) {
  SHOAL_TRY(check_volume_unused(docker_, name));
  SHOAL_TRY(check_volume_unused(shoal_, name));
  return check_no_unlisted_user(shoal_, name);
}

Result<VolumeMover::Copy> VolumeMover::copy_beside(const Side& from, const Side& to) {
  const std::string name = text_at(from.volume, "Name");
  const Value volume = to.exists() ? to.volume : SHOAL_TRY(create_like(*to.engine, from.volume));
  if (!files_of(volume).starts_with('/') || !is_plain_volume(volume)) {
    return internal_error("volume " + name + " has no directory on this host");
  }
  const std::string source = files_of(from.volume);
  const std::string copy = incoming_of(volume);
  std::error_code error;
  const auto copy_files = [&]() -> Result<FileTree> {
    SHOAL_TRY(check_unused(name));
    SHOAL_TRY(check_replaceable(source));
    SHOAL_TRY(ensure_directory(source));
    fs::remove_all(copy, error);  // what an interrupted copy has left
    if (error) return internal_error("cannot remove " + copy + ": " + error.message());
    wait_for_next_tick(from.tree);
    SHOAL_TRY(run_program({"cp", "-a", "--reflink=auto", "-T", "--", source, copy}, kCopyTime, {},
                          {.inherited = {lock_.get()}}));
    const UniqueFd made(open(copy.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (syncfs(made.get()) != 0) return internal_error("cannot write " + copy + " to the disk");
    SHOAL_TRY(check_unused(name));
    SHOAL_TRY(check_unchanged(from.volume, from.tree));
    SHOAL_TRY(check_unchanged(volume, to.tree));
    return scan_tree(copy);
  };
  const Result<FileTree> copied = copy_files();
  if (!copied) {
    fs::remove_all(copy, error);
    return copied.error().wrap("cannot copy volume " + name);
  }
  wait_for_next_tick(*copied);
  return Copy{volume, *copied};
}

Result<std::string> VolumeMover::set_aside(const Side& side) {
  if (side.tree.inodes == 0) return std::string();
  const std::string name = text_at(side.volume, "Name");
  const std::string stem = name + (side.engine == &docker_ ? ".from-docker" : ".from-shoal");
  for (int number = 1; number <= kMaxKeptCopies; ++number) {
    const std::string kept = number == 1 ? stem : format("{}-{}", stem, number);
    const Sides taken = SHOAL_TRY(find(kept));
    if (taken.docker.exists() || taken.shoal.exists() || !taken.state.empty()) continue;
    SHOAL_TRY(check_volume_unused(*side.engine, name));
    const Value request = Value::object({{"Name", kept}, {"Driver", "local"}});
    const Value volume = SHOAL_TRY(side.engine->post("/volumes/create", request));
    SHOAL_TRY(rename_durably(files_of(side.volume), files_of(volume)));
    SHOAL_TRY(ensure_directory(files_of(side.volume)));
    return format("{}'s copy of {} is kept in its volume {}.", side.name, name, kept);
  }
  return resource_exhausted("too many volumes are named " + stem + "-NUMBER");
}

Result<std::string> VolumeMover::copy_back(const std::string& name, const Sides& sides,
                                           bool disputed) {
  const Copy copy = SHOAL_TRY(copy_beside(sides.shoal, sides.docker));
  const std::string files = files_of(copy.to);
  std::string note;
  if (disputed) {
    note = SHOAL_TRY(set_aside(sides.docker));
  } else if (sides.docker.tree.inodes != 0) {
    std::string kept = files + ".before-rollback";
    for (int number = 2; may_exist(kept); ++number) {
      kept = files + ".before-rollback-" + std::to_string(number);
    }
    SHOAL_TRY(rename_durably(files, kept));
    note = "Docker's older files are in " + kept + ".";
  }
  SHOAL_TRY(records_.record_equal(name, copy.tree, sides.shoal.tree));
  SHOAL_TRY(rename_durably(incoming_of(copy.to), files));
  SHOAL_TRY(records_.set_state(name, kReturnedState));
  return note;
}

}  // namespace shoal::cli::migrate
