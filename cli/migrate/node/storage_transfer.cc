#include "cli/migrate/node/storage_transfer.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "base/codec/text.h"
#include "base/crypto/crypto.h"
#include "base/runtime/files.h"
#include "base/runtime/program.h"
#include "base/runtime/unique_fd.h"
#include "base/types/format.h"
#include "cli/migrate/node/file_tree.h"
#include "cli/migrate/node/project_survey.h"
#include "cli/migrate/node/survey.h"
#include "model/project_data.h"
#include "model/spec/container_rules.h"

namespace shoal::cli::migrate {
namespace {

namespace fs = std::filesystem;

constexpr std::chrono::hours kTransferTime(24 * 7);
constexpr int kMaxCopiesSetAside = 100;
// This file proves that its directory is an incomplete copy of Shoal's.
constexpr char kStagingMarker[] = "/incomplete-copy-of-shoal-service-move";

std::string staging_of(const std::string& path) { return path + ".shoal-move"; }

Result<Value> describe_files(const std::string& path) {
  struct stat root{};
  if (path.empty() || !may_exist(path)) return Value::object({{"Exists", false}});
  if (stat(path.c_str(), &root) != 0) return internal_error("cannot read " + path);
  const bool is_file = !S_ISDIR(root.st_mode);
  const FileTree tree = SHOAL_TRY(scan_tree(path));
  std::string own;
  for (const int64_t number : {int64_t{root.st_mode}, int64_t{root.st_uid}, int64_t{root.st_gid},
                               is_file ? int64_t{root.st_size} : 0}) {
    own += "-" + std::to_string(number);
  }
  const std::string changed = is_file ? std::to_string(tree.changed) : "";
  wait_for_next_tick(tree);
  return Value::object({{"Exists", true},
                        {"HasFiles", text_at(describe_storage(path), "Content") != "empty"},
                        {"IsFile", is_file},
                        {"Bytes", is_file ? static_cast<uint64_t>(root.st_size) : tree.bytes},
                        {"Inodes", tree.inodes},
                        {"Identity", tree.identity},
                        {"Fingerprint", format("{}{}-{}", tree.fingerprint, own, changed)},
                        {"Listing", std::to_string(tree.listing) + own}});
}

// `redirection` connects tar to the stream, which is its descriptor 3.
Status run_tar(int stream, const char* redirection, const std::vector<std::string>& arguments) {
  std::vector<std::string> words = {"sh",
                                    "-c",
                                    format("exec tar \"$@\" {}", redirection),
                                    "sh",
                                    "--file=-",
                                    "--blocking-factor=128",
                                    "--numeric-owner",
                                    "--acls",
                                    "--xattrs",
                                    "--xattrs-include=*"};
  append(words, arguments);
  // tar's last line only says that there was an error, and its first one says which.
  std::string complaint;
  ProgramOptions options{.name = "tar", .inherited = {stream}};
  options.is_fatal = [&complaint](std::string_view line) {
    if (complaint.empty() && !line.ends_with("socket ignored")) complaint = line;
    return false;
  };
  const Result<std::string> done = run_program(words, kTransferTime, {}, options);
  if (done) return ok_status();
  return complaint.empty() ? done.error() : internal_error(complaint);
}

Status remove_staging(const std::string& path) {
  const std::string staging = staging_of(path);
  if (path.empty() || !may_exist(staging) || rmdir(staging.c_str()) == 0) return ok_status();
  std::error_code error;
  if (fs::is_symlink(staging, error) || !may_exist(staging + kStagingMarker)) {
    return already_exists("the copy needs the name " + staging + ", which other files have");
  }
  fs::remove_all(staging + "/files", error);
  if (!error) fs::remove(staging + kStagingMarker, error);
  if (!error) fs::remove(staging, error);
  return error ? internal_error("cannot remove " + staging + ": " + error.message()) : ok_status();
}

// Returns the path of the received files, if they match the original.
Result<std::string> verified_copy(const std::string& path, const Value& original) {
  std::string copy = staging_of(path) + "/files";
  std::error_code error;
  if (flag_at(original, "IsFile")) {
    const fs::directory_iterator entry(copy, error);
    const bool found = !error && entry != fs::directory_iterator() && !entry->is_symlink(error);
    copy = found ? entry->path().native() : "";
  }
  if (text_at(SHOAL_TRY(describe_files(copy)), "Listing") == text_at(original, "Listing")) {
    return copy;
  }
  return data_loss("the copy differs from the original");
}

bool is_mount_point(const std::string& path) {
  struct statx found{};
  return statx(AT_FDCWD, path.c_str(), 0, STATX_TYPE, &found) == 0 &&
         (found.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

}  // namespace

Result<StorageTransfer::Place> StorageTransfer::locate(const std::string& name) {
  Place place;
  std::string path = name;
  if (!name.starts_with('/')) {
    SHOAL_TRY(check_volume_name(name));
    place.volume = SHOAL_TRY(shoal_.find("/volumes/" + url_text(name))).value_or(Value());
    if (place.volume.is_null()) return place;
    path = text_at(place.volume, "Mountpoint");
    if (text_at(place.volume, "Driver") != "local" || !path.starts_with('/') ||
        !members_at(place.volume, "Options").empty()) {
      place.problem = "its files are on a device or in a plugin";
      return place;
    }
  }
  std::error_code error;
  place.path = fs::weakly_canonical(path, error);
  if (error) return internal_error("cannot resolve " + path + ": " + error.message());
  const fs::file_status status = fs::symlink_status(place.path, error);
  if (fs::exists(status) && !fs::is_directory(status) && !fs::is_regular_file(status)) {
    place.problem = "it is neither a directory nor a regular file";
    place.path.clear();
  }
  return place;
}

Result<Value::Array> StorageTransfer::users_of(const std::string& name, const std::string& path) {
  Value::Array users;
  const Value containers = SHOAL_TRY(shoal_.get("/containers/json?all=1"));
  const auto has_it = [&](const Value& mount) {
    const std::string source = text_at(mount, "Source");
    const bool is_inside =
        (!path.empty() && manager::is_below(source, path)) || manager::is_below(source, name);
    return flag_at(mount, "RW") && (is_inside || text_at(mount, "Name") == name);
  };
  for (const Value& container : items_at(containers, "")) {
    if (has_stopped(container) || std::ranges::none_of(items_at(container, "Mounts"), has_it)) {
      continue;
    }
    users.push_back(Value::object({{"Name", container_name(container)},
                                   {"Service", entry_at(container, "Labels", kServiceLabel)}}));
  }
  return users;
}

std::string StorageTransfer::record_of(const std::string& path) const {
  return format("{}/moved/{}", directory_, to_hex(crypto::sha256(as_bytes(path))));
}

Status StorageTransfer::remember(const std::string& path) const {
  SHOAL_TRY(make_directories(directory_ + "/moved"));
  return write_file_atomic(record_of(path), SHOAL_TRY(scan_tree(path)).identity);
}

Result<Value> StorageTransfer::examine(const std::string& name) {
  const Place place = SHOAL_TRY(locate(name));
  // A container that ends during the scan must still count.
  Value::Array users = SHOAL_TRY(users_of(name, place.path));
  Value report = SHOAL_TRY(describe_files(place.path));
  put(report, "Users", std::move(users));
  put(report, "Labels", at(place.volume, "Labels"));
  put(report, "Problem", place.problem);
  if (!place.volume.is_null()) {
    const Status listed = check_no_unlisted_user(shoal_, name);
    if (!listed && listed.error().code != ErrorClass::kConflict) return listed.error();
    if (!listed) put(report, "Problem", listed.error().message);
  }
  put(report, "IsMountPoint", is_mount_point(place.path));
  const Result<std::string> record = read_file(record_of(place.path));
  put(report, "Known", record && *record == text_at(report, "Identity"));
  const std::string disk =
      place.path.empty() ? text_at(SHOAL_TRY(shoal_.get("/info")), "DockerRootDir") : place.path;
  const FreeSpace free = SHOAL_TRY(free_space(disk));
  const std::string staging = staging_of(place.path);
  const bool has_staging = !place.path.empty() && may_exist(staging + kStagingMarker);
  const FileTree reclaimed = has_staging ? SHOAL_TRY(scan_tree(staging)) : FileTree();
  put(report, "FreeBytes", free.bytes + reclaimed.bytes);
  put(report, "FreeInodes", free.inodes + reclaimed.inodes);
  return report;
}

Status StorageTransfer::send(const std::string& name) {
  const fs::path path = SHOAL_TRY(locate(name)).path;
  if (path.empty()) return not_found(name + " no longer exists");
  std::error_code error;
  const bool is_file = !fs::is_directory(path, error);
  SHOAL_TRY(run_tar(stream_, ">&3",
                    {"--create", "--format=posix", "--sparse", "--no-unquote",
                     "--directory=" + (is_file ? path.parent_path() : path).native(), "--",
                     is_file ? "./" + path.filename().native() : "."}));
  return name.starts_with('/') ? remember(path) : ok_status();
}

Status StorageTransfer::receive(const std::string& name, const Value& original) {
  Place place = SHOAL_TRY(locate(name));
  if (place.path.empty() && place.problem.empty()) {
    SHOAL_TRY(shoal_.post("/volumes/create",
                          Value::object({{"Name", name}, {"Labels", at(original, "Labels")}})));
    place = SHOAL_TRY(locate(name));
  }
  if (place.path.empty()) return conflict(format("cannot write to {}: {}", name, place.problem));
  SHOAL_TRY(remove_staging(place.path));
  const std::string staging = staging_of(place.path);
  const auto unpack = [&]() -> Status {
    std::error_code error;
    fs::create_directories(fs::path(staging).parent_path(), error);
    // No other user may reach the files before they have their owners and modes.
    if (mkdir(staging.c_str(), 0700) != 0) return internal_error("cannot create " + staging);
    const UniqueFd marker(
        open((staging + kStagingMarker).c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (!marker.valid() || !fs::create_directory(staging + "/files", error)) {
      return internal_error("cannot write to " + staging);
    }
    SHOAL_TRY(run_tar(stream_, "<&3",
                      {"--extract", "--same-permissions", "--same-owner", "--warning=no-timestamp",
                       "--no-unquote", "--directory=" + staging + "/files"}));
    if (syncfs(marker.get()) != 0) return internal_error("cannot write the copy to the disk");
    SHOAL_TRY(verified_copy(place.path, original));
    return ok_status();
  };
  Status unpacked = unpack();
  if (!unpacked) (void)remove_staging(place.path);  // Otherwise the next attempt removes it.
  return unpacked;
}

Result<std::string> StorageTransfer::set_aside(const std::string& name, const Place& place) {
  const bool is_volume = !place.volume.is_null();
  const std::string stem = (is_volume ? name : place.path) + ".before-move";
  for (int number = 1; number <= kMaxCopiesSetAside; ++number) {
    const std::string kept = number == 1 ? stem : format("{}-{}", stem, number);
    if (is_volume ? SHOAL_TRY(shoal_.find("/volumes/" + kept)).has_value() : may_exist(kept)) {
      continue;
    }
    std::string path = kept;
    if (is_volume) {
      const Value request = Value::object({{"Name", kept}, {"Driver", "local"}});
      path = text_at(SHOAL_TRY(shoal_.post("/volumes/create", request)), "Mountpoint");
    }
    SHOAL_TRY(rename_durably(place.path, path));
    return format("its earlier files of {} are now in {}{}", name, is_volume ? "volume " : "",
                  kept);
  }
  return resource_exhausted("too many copies are named " + stem + "-NUMBER");
}

Result<std::string> StorageTransfer::install(const std::string& name, const Value& original) {
  const Place place = SHOAL_TRY(locate(name));
  if (place.path.empty()) return not_found(name + " was removed during the copy");
  const std::string copy = SHOAL_TRY(verified_copy(place.path, original));
  const Value::Array users = SHOAL_TRY(users_of(name, place.path));
  if (!users.empty()) {
    return conflict(format("container {} uses {}", text_at(users.front(), "Name"), name));
  }
  std::string note;
  // Only an empty directory can be removed in this way.
  if (rmdir(place.path.c_str()) != 0 && may_exist(place.path)) {
    note = SHOAL_TRY(set_aside(name, place));
  }
  SHOAL_TRY(rename_durably(copy, place.path));
  if (name.starts_with('/')) SHOAL_TRY(remember(place.path));
  SHOAL_TRY(remove_staging(place.path));
  return note;
}

Status StorageTransfer::discard(const std::string& name) {
  return remove_staging(SHOAL_TRY(locate(name)).path);
}

}  // namespace shoal::cli::migrate
