// Reads the cluster's state from a manager's directory that is superseded or damaged.
//
// The raft log and the tables each hold the state, so either is enough unless the state was too
// large to be copied into the log. Nothing can be read without the file "data_key".
//
// Thread rule: these functions block for the disk. No Manager may have the directory open.
#pragma once

#include <string>

#include "manager/manager.h"

namespace shoal::manager {

// Works on a temporary copy, and leaves `Restoration::self` empty. `unlock_key` is empty unless the
// state is locked. Fails with kDataLoss, or as DataKey::load() does.
Result<Restoration> salvage_state(const std::string& manager_dir, const std::string& unlock_key);

// Returns the same state as a backup file, which is locked if the cluster had autolock.
Result<std::string> salvage_backup(const std::string& manager_dir, const std::string& unlock_key,
                                   Rng& rng);

}  // namespace shoal::manager
