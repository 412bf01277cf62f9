#include "manager/recovery/superseded.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <filesystem>
#include <string_view>
#include <vector>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/unique_fd.h"
#include "manager/security/data_key.h"
#include "manager/state_layout.h"
#include "manager/tables/state_machine.h"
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

Status reseal_copy(const std::string& copy, DataKey& key) {
  // After a crash in Manager::set_aside(), the copy shares this file with the running manager.
  std::error_code absent;
  const std::string witness = raft_path(copy) + "/" + std::string(raft::kWitnessFile);
  if (std::filesystem::hard_link_count(witness, absent) != 1) {
    return conflict("the file " + witness + " is missing, or has another link");
  }
  Strand unused;  // Only saves post to it.
  const crypto::StoreKeys raft_keys = key.for_store(kRaftKey);
  const auto raft_log = SHOAL_TRY(raft::RocksLogStore::open(raft_path(copy), raft_keys, unused));
  SHOAL_TRY(raft_log->reseal(raft_keys).get());
  const crypto::StoreKeys table_keys = key.for_store(kTablesKey);
  auto tables = SHOAL_TRY(Tables::open(tables_path(copy), table_keys));
  const auto machine = SHOAL_TRY(StateMachine::open(std::move(tables)));
  SHOAL_TRY(machine->reseal(table_keys).get());
  return key.finish_replacement();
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
    // A key that is missing, damaged or under an earlier unlock key does not load.
    Result<DataKey> key = DataKey::load(key_path(copy), unlock_key);
    if (!key) continue;
    const Status locked = key->follow(unlock_key, UINT64_MAX);
    if (!locked && first) first = locked;
    if (!locked || !key->is_replacing()) continue;
    log::info("manager", "locked the superseded manager state with the current unlock key path={}",
              copy);
    if (const Status resealed = reseal_copy(copy, *key); !resealed) {
      log::warn("manager", "superseded manager state keeps its former data key path={} error={}",
                copy, resealed.error().message);
    }
  }
  return first;
}

}  // namespace shoal::manager
