// Decides what a move does with each volume and path, from the reports of both nodes. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "model/data_move.h"

namespace shoal::manager::control {

// The members are as in proto/agent_storage.proto.
struct StorageReport {
  struct Writer {
    std::string container{};
    std::string service{};
  };
  bool exists = false;
  bool has_files = false;
  uint64_t bytes = 0;
  uint64_t inodes = 0;
  uint64_t file_system = 0;
  uint64_t free_bytes = 0;
  uint64_t free_inodes = 0;
  std::string identity{};
  std::string fingerprint{};
  std::vector<Writer> writers{};
  std::string problem{};
  bool is_mount_point = false;
  bool outdated = false;
  bool diverged = false;
};

struct MoveSide {
  std::string name;                        // of the node
  std::span<const StorageReport> reports;  // one for each entry of DataMove::storage
};

// Returns true if the marks of the storage change, which they can do without a copy on the way
// back.
inline bool changes_hands(const MovedStorage& storage) {
  return storage.copies || !storage.target_fingerprint.empty();
}

// Sets the choices in `move.storage` and adds lines to the log, or returns the reason to refuse. In
// the stage kCheck, the services' own containers may still use the storage.
Status choose_storage(DataMove& move, const MoveSide& from, const MoveSide& to);

}  // namespace shoal::manager::control
