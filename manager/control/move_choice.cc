#include "manager/control/move_choice.h"

#include <algorithm>
#include <map>

#include "base/types/byte_size.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/copy_orders.h"

namespace shoal::manager::control {
namespace {

Status check_unused(const DataMove& move, const StorageReport& report, const std::string& what,
                    const std::string& node, bool allows_members) {
  for (const StorageReport::Writer& writer : report.writers) {
    if (allows_members && std::ranges::contains(move.services, writer.service, &MovedService::name))
      continue;
    return conflict(format("container {} on {} writes to {}: stop that container", writer.container,
                           node, what));
  }
  return ok_status();
}

// Returns whether to copy the storage. It adds a line to `notes` if that is a surprise.
Result<bool> needs_copy(const DataMove& move, size_t index, const MoveSide& from,
                        const MoveSide& to, std::vector<std::string>& notes) {
  const MovedStorage& storage = move.storage[index];
  const StorageReport& source = from.reports[index];
  const StorageReport& target = to.reports[index];
  const std::string what = storage_title(storage.source);
  const bool runs = move.stage == DataMove::Stage::kCheck;
  if (storage.source.starts_with('/') && source.exists && source.identity == target.identity &&
      (runs || source.fingerprint == target.fingerprint)) {
    notes.push_back(format("{} and {} share {}", from.name, to.name, what));
    return false;
  }
  if (storage.read_only && target.has_files) {
    notes.push_back(format("{} keeps its own files in {}", to.name, what));
    return false;
  }
  if (storage.read_only && !storage.of_project) {
    if (target.exists || !target.problem.empty()) return false;
    return conflict(format("{} has no {}: create or mount it there", to.name, what));
  }
  for (const MoveSide* side : {&from, &to}) {
    const StorageReport& report = side->reports[index];
    if (!report.problem.empty()) {
      return conflict(format("cannot copy {} on {}: {}", what, side->name, report.problem));
    }
    if (storage.read_only) continue;
    SHOAL_TRY(check_unused(move, report, what, side->name, side == &from && runs));
  }
  if (source.outdated) {
    return conflict(
        format("{} on {} is outdated: follow the warning in `shoal status`", what, from.name));
  }
  if (!source.has_files && (target.has_files || (target.outdated && !source.exists))) {
    return conflict(format("{} is empty on {}, and {} has a copy: to start from that one, run {}",
                           what, from.name, to.name,
                           use_copy_command(move.services.front().name, 1, to.name)));
  }
  if (source.exists && target.is_mount_point) {
    return conflict(format(
        "{} is a mount point on {}, so a copy cannot take its place: bind a directory below it",
        what, to.name));
  }
  return source.exists;
}

Status check_room(const DataMove& move, const MoveSide& from, const MoveSide& to) {
  struct Need {
    uint64_t bytes = 0;
    uint64_t inodes = 0;
    std::vector<std::string> names;
  };
  std::map<uint64_t, Need> needs;  // by file system
  for (size_t i = 0; i < move.storage.size(); ++i) {
    if (!move.storage[i].copies) continue;
    const StorageReport& target = to.reports[i];
    Need& need = needs[target.file_system];
    need.bytes += from.reports[i].bytes;
    need.inodes += from.reports[i].inodes;
    need.names.push_back(storage_title(move.storage[i].source));
    if (need.bytes > target.free_bytes) {
      return resource_exhausted(format("the copy of {} needs {}, but {} has {} free",
                                       abbreviated_list(need.names), rough_size(need.bytes),
                                       to.name, rough_size(target.free_bytes)));
    }
    if (need.inodes > target.free_inodes) {
      return resource_exhausted(
          format("{} has too few free inodes for {}", to.name, abbreviated_list(need.names)));
    }
  }
  return ok_status();
}

}  // namespace

Status choose_storage(DataMove& move, const MoveSide& from, const MoveSide& to) {
  const bool runs = move.stage == DataMove::Stage::kCheck;
  std::vector<std::string> notes;
  std::vector<std::string> in_the_way;
  for (size_t i = 0; i < move.storage.size(); ++i) {
    MovedStorage& storage = move.storage[i];
    const StorageReport& source = from.reports[i];
    const StorageReport& target = to.reports[i];
    const bool needed = SHOAL_TRY(needs_copy(move, i, from, to, notes));
    // When a move is reversed, the original is used again if neither copy has changed.
    const bool is_same = needed && changes_hands(storage) &&
                         source.fingerprint == storage.source_fingerprint &&
                         target.fingerprint == storage.target_fingerprint;
    if (!is_same) storage.target_fingerprint.clear();
    storage.source_fingerprint = source.fingerprint;
    storage.copies = needed && !is_same;
    storage.replaces = storage.copies && (target.has_files || target.outdated);
    const std::string what = storage_title(storage.source);
    if (move.dry_run) notes.push_back("  with " + what);
    if (storage.copies && !runs) {
      notes.push_back(format("Copying {} ({})", what, rough_size(source.bytes)));
    }
    if (!storage.copies || !target.has_files) continue;
    if (!target.outdated || target.diverged) in_the_way.push_back(storage_title(storage.target));
    notes.push_back(format("{} has {} in {}, which will be set aside", to.name,
                           target.outdated ? "an outdated copy" : "other files",
                           storage_title(storage.target)));
  }
  if (!in_the_way.empty() && !move.replace) {
    return conflict(
        format("{} already has files in {}, which may be newer: choose another node, "
               "or add --replace to set them aside",
               to.name, abbreviated_list(in_the_way)));
  }
  SHOAL_TRY(check_room(move, from, to));
  if (!runs || move.dry_run) move.log.insert(move.log.end(), notes.begin(), notes.end());
  return ok_status();
}

}  // namespace shoal::manager::control
