#include "manager/recovery/salvage.h"

#include <sys/stat.h>

#include <filesystem>
#include <memory>
#include <optional>

#include "base/runtime/files.h"
#include "manager/backup/backup.h"
#include "manager/security/data_key.h"
#include "manager/state_layout.h"
#include "manager/tables/state_machine.h"
#include "manager/wire/store_wire.h"
#include "raft/driver/refound.h"
#include "raft/storage/store.h"
#include "raft/storage/witness.h"

namespace shoal::manager {
namespace {

Result<Restoration> read_copy(const std::string& copy, const DataKey& key) {
  const auto open_tables = [&]() -> Result<std::unique_ptr<StateMachine>> {
    return StateMachine::open(
        SHOAL_TRY(Tables::open(tables_path(copy), key.for_store(kTablesKey))));
  };
  auto opened = open_tables();
  if (!opened && opened.error().code == ErrorClass::kDataLoss) {
    std::error_code ignored;  // The next open reports it.
    std::filesystem::remove_all(tables_path(copy), ignored);
    opened = open_tables();
  }
  const std::unique_ptr<StateMachine> machine = SHOAL_TRY(std::move(opened));
  // Without this file, a log that has lost its end still opens.
  SHOAL_TRY(remove_file(raft_path(copy) + "/" + std::string(raft::kWitnessFile)));
  Strand unused;  // Only saves post to it.
  const auto end = [&]() -> Result<raft::LogEnd> {
    const auto raft_log =
        SHOAL_TRY(raft::RocksLogStore::open(raft_path(copy), key.for_store(kRaftKey), unused));
    Result<raft::LogEnd> replayed = raft::replay_to_end(*raft_log, *machine);
    machine->drain();
    return replayed;
  }();
  if (!end && end.error().code != ErrorClass::kDataLoss) return end.error();
  if (machine->store().cluster() == nullptr) {
    return data_loss("neither the tables nor the raft log hold a readable copy of the cluster");
  }
  return Restoration{machine->store().objects(), end ? end->index : machine->applied_index(),
                     end ? end->term : 1};
}

Status copy_databases(const std::string& from, const std::string& to) {
  for (const auto path_of : {raft_path, tables_path}) {
    SHOAL_TRY(make_directories(path_of(to)));
    std::error_code error;
    if (!std::filesystem::exists(path_of(from), error)) continue;
    std::filesystem::copy(path_of(from), path_of(to), error);
    if (error) return internal_error("cannot copy " + path_of(from) + ": " + error.message());
  }
  return ok_status();
}

}  // namespace

Result<Restoration> salvage_state(const std::string& manager_dir, const std::string& unlock_key) {
  const Result<DataKey> key = DataKey::load(key_path(manager_dir), unlock_key);
  if (!key && key.error().code == ErrorClass::kNotFound) {
    return data_loss("the file " + key_path(manager_dir) + " is missing");
  }
  if (!key) return key.error();
  std::string copy = manager_dir + "/salvage-XXXXXX";
  if (::mkdtemp(copy.data()) == nullptr) {
    return internal_error("cannot create a temporary directory in " + manager_dir);
  }
  const Status copied = copy_databases(manager_dir, copy);
  Result<Restoration> out = copied ? read_copy(copy, *key) : Result<Restoration>(copied.error());
  std::error_code ignored;  // It is encrypted, and goes with the directory at the latest.
  std::filesystem::remove_all(copy, ignored);
  return out;
}

Result<std::string> salvage_backup(const std::string& manager_dir, const std::string& unlock_key,
                                   Rng& rng) {
  const Restoration state = SHOAL_TRY(salvage_state(manager_dir, unlock_key));
  BackupHeader header{.index = state.index, .term = state.term};
  struct stat written{};
  if (::stat(raft_path(manager_dir).c_str(), &written) == 0) {
    header.taken_at = WallTime{} + std::chrono::seconds(written.st_mtime);
  }
  std::optional<BackupLock> lock;
  for (const Object& object : state.objects) {
    if (std::holds_alternative<Network>(object)) ++header.networks;
    if (std::holds_alternative<Endpoint>(object)) ++header.endpoints;
    if (std::holds_alternative<Node>(object)) ++header.nodes;
    const auto* cluster = std::get_if<Cluster>(&object);
    if (cluster == nullptr) continue;
    header.cluster = cluster->id;
    if (cluster->unlock_key.empty()) continue;
    lock = BackupLock{cluster->unlock_key, {}};
    rng.fill(lock->run);
  }
  return encode_backup(header, wire::encode_snapshot(state.objects), lock);
}

}  // namespace shoal::manager
