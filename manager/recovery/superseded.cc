#include "manager/recovery/superseded.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <filesystem>
#include <mutex>
#include <string_view>
#include <vector>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/unique_fd.h"
#include "manager/recovery/superseded_keys.h"
#include "manager/security/data_key.h"
#include "manager/state_layout.h"
#include "manager/tables/state_machine.h"
#include "raft/storage/inspect.h"
#include "raft/storage/store.h"

namespace shoal::manager {
namespace {

constexpr const char* kCopyTimeFormat = "%Y%m%dT%H%M%SZ";
// In the order of Superseded.
constexpr std::array<std::string_view, 4> kCopySuffixes = {"-forced", "-yielded", "-left",
                                                           "-damaged"};

std::filesystem::path copies_of(const std::string& manager_dir) {
  return std::filesystem::path(manager_dir).parent_path() / "superseded";
}

std::string copy_name(std::time_t seconds, std::string_view suffix) {
  std::tm parts{};
  gmtime_r(&seconds, &parts);
  std::array<char, 32> text{};
  const size_t size = std::strftime(text.data(), text.size(), kCopyTimeFormat, &parts);
  return std::string(text.data(), size) + std::string(suffix);
}

struct KeptCopy {
  std::filesystem::path path;
  std::time_t made = 0;
  std::string_view suffix;
};

std::vector<KeptCopy> list_copies(const std::string& manager_dir) {
  std::vector<KeptCopy> out;
  std::error_code absent;
  for (const auto& entry : std::filesystem::directory_iterator(copies_of(manager_dir), absent)) {
    const std::string name = entry.path().filename();
    std::tm parts{};
    if (strptime(name.c_str(), kCopyTimeFormat, &parts) == nullptr) continue;
    const std::time_t made = timegm(&parts);
    for (const std::string_view suffix : kCopySuffixes) {
      if (name == copy_name(made, suffix)) out.push_back({entry.path(), made, suffix});
    }
  }
  std::ranges::sort(out, {}, &KeptCopy::made);
  return out;
}

std::time_t unix_seconds(WallTime time) {
  return std::chrono::duration_cast<std::chrono::seconds>(time - WallTime{}).count();
}

Status copy_durably(const std::filesystem::path& from, const std::filesystem::path& to, bool link) {
  std::error_code error;
  if (link && !std::filesystem::is_symlink(from, error)) {
    std::filesystem::create_hard_link(from, to, error);
    if (!error) return ok_status();
  }
  std::filesystem::copy_file(from, to, error);
  if (error) return internal_error("cannot copy " + from.string() + ": " + error.message());
  const UniqueFd file(::open(to.c_str(), O_RDONLY | O_CLOEXEC));
  return ::fsync(file.get()) == 0 ? ok_status() : internal_error("cannot sync " + to.string());
}

Status copy_manager_files(const std::filesystem::path& from, const std::filesystem::path& to,
                          bool link) {
  std::vector<std::filesystem::path> directories = {""};
  while (!directories.empty()) {
    const std::filesystem::path relative = std::move(directories.back());
    directories.pop_back();
    SHOAL_TRY(make_directories((to / relative).string()));
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(from / relative, error)) {
      const std::filesystem::path name = relative / entry.path().filename();
      std::error_code dangling;
      if (entry.is_directory(dangling)) directories.push_back(name);
      if (entry.is_regular_file(dangling)) SHOAL_TRY(copy_durably(entry.path(), to / name, link));
    }
    if (error) return internal_error("cannot read " + from.string() + ": " + error.message());
    SHOAL_TRY(sync_directory_of((to / relative / "any").string()));
  }
  SHOAL_TRY(sync_directory_of(to.string()));
  return sync_directory_of(to.parent_path().string());
}

// The node's thread locks the copies, and the manager's strand rotates their unlock key.
std::mutex& copy_keys_mutex() {
  static std::mutex mutex;
  return mutex;
}

// Returns nothing if the key is missing, damaged, or under another unlock key than `from`.
Result<std::optional<DataKey>> seal_copy_key(const std::string& copy, const std::string& from,
                                             const std::string& to) {
  const std::lock_guard lock(copy_keys_mutex());
  Result<DataKey> key = DataKey::load(key_path(copy), from);
  if (!key) return std::optional<DataKey>();
  SHOAL_TRY(key->follow(to, UINT64_MAX));
  return std::optional<DataKey>(std::move(*key));
}

// Opening a damaged database for writing discards files that a repair may need.
Status check_copy(const std::string& copy, const DataKey& key) {
  const auto report = raft::inspect_log(raft_path(copy), key.for_store(kRaftKey),
                                        [](const raft::Entry& /*entry*/) {});
  if (!report) return report.error();
  if (!report->problems.empty()) return data_loss(report->problems.front());
  const auto tables =
      SHOAL_TRY(Tables::open_read_only(tables_path(copy), key.for_store(kTablesKey)));
  const Result<uint64_t> loaded = tables->load([](const Object& /*object*/) {});
  return loaded ? ok_status() : Status(loaded.error());
}

Status reseal_copy(const std::string& copy, const DataKey& key) {
  // After a crash in Manager::set_aside(), the copy shares this file with the running manager.
  std::error_code absent;
  const std::string witness = raft_path(copy) + "/" + std::string(raft::kWitnessFile);
  if (std::filesystem::hard_link_count(witness, absent) != 1) {
    return conflict("the file " + witness + " is missing, or has another link");
  }
  SHOAL_TRY(check_copy(copy, key));
  Strand unused;  // Only saves post to it.
  const crypto::StoreKeys raft_keys = key.for_store(kRaftKey);
  const auto raft_log = SHOAL_TRY(raft::RocksLogStore::open(raft_path(copy), raft_keys, unused));
  SHOAL_TRY(raft_log->reseal(raft_keys).get());
  const crypto::StoreKeys table_keys = key.for_store(kTablesKey);
  auto tables = SHOAL_TRY(Tables::open(tables_path(copy), table_keys));
  const auto machine = SHOAL_TRY(StateMachine::open(std::move(tables)));
  SHOAL_TRY(machine->reseal(table_keys).get());
  // If the unlock key was rotated meanwhile, the next start finishes the replacement.
  const std::lock_guard lock(copy_keys_mutex());
  DataKey stored = SHOAL_TRY(DataKey::load(key_path(copy), key.unlock_key()));
  return stored.finish_replacement();
}

}  // namespace

Result<std::string> keep_superseded(const std::string& manager_dir, Superseded reason,
                                    WallTime now) {
  const std::string_view suffix = kCopySuffixes.at(static_cast<size_t>(reason));
  std::time_t made = unix_seconds(now);
  std::error_code error;
  while (std::filesystem::exists(copies_of(manager_dir) / copy_name(made, suffix), error)) ++made;
  const std::filesystem::path copy = copies_of(manager_dir) / copy_name(made, suffix);
  const Status copied = copy_manager_files(manager_dir, copy, reason != Superseded::kForced);
  if (!copied) {
    std::filesystem::remove_all(copy, error);
    return copied.error().wrap("cannot keep the manager's state in " + copy.string());
  }
  log::info("manager", "kept the superseded manager state path={} days={}", copy.string(),
            kSupersededDays);
  return copy.string();
}

std::optional<std::string> newest_superseded(const std::string& manager_dir, Superseded reason) {
  std::optional<std::string> out;
  for (const KeptCopy& copy : list_copies(manager_dir)) {
    if (copy.suffix == kCopySuffixes.at(static_cast<size_t>(reason))) out = copy.path.string();
  }
  return out;
}

void expire_superseded(const std::string& manager_dir, WallTime now) {
  const std::time_t oldest = unix_seconds(now + -kSupersededLifetime);
  for (const KeptCopy& copy : list_copies(manager_dir)) {
    if (copy.made > oldest) continue;
    std::error_code error;
    std::filesystem::remove_all(copy.path, error);
    if (error) {
      log::warn("manager", "cannot remove superseded manager state path={} error={}",
                copy.path.string(), error.message());
    } else {
      log::info("manager", "removed superseded manager state path={}", copy.path.string());
    }
  }
}

Status lock_superseded(const std::string& manager_dir, const std::string& unlock_key) {
  Status first = ok_status();
  std::error_code absent;
  for (const auto& entry : std::filesystem::directory_iterator(copies_of(manager_dir), absent)) {
    if (entry.is_symlink(absent)) continue;
    const std::string copy = entry.path().string();
    const Result<std::optional<DataKey>> locked = seal_copy_key(copy, unlock_key, unlock_key);
    if (!locked && first) first = locked.error();
    const std::optional<DataKey> key = locked ? *locked : std::nullopt;
    if (!key || !key->is_replacing()) continue;
    log::info("manager", "locked the superseded manager state with the current unlock key path={}",
              copy);
    if (const Status resealed = reseal_copy(copy, *key); !resealed) {
      log::warn("manager", "superseded manager state keeps its former data key path={} error={}",
                copy, resealed.error().message);
    }
  }
  return first;
}

void relock_superseded(const std::string& manager_dir, const std::string& from,
                       const std::string& to) {
  std::error_code absent;
  for (const auto& entry : std::filesystem::directory_iterator(copies_of(manager_dir), absent)) {
    if (entry.is_symlink(absent)) continue;
    if (const auto locked = seal_copy_key(entry.path().string(), from, to); !locked) {
      log::warn("manager", "superseded manager state keeps its former unlock key path={} error={}",
                entry.path().string(), locked.error().message);
    }
  }
}

}  // namespace shoal::manager
