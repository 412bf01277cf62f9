// Keeps a manager's directory aside when its state is superseded, so that an operator can still get
// something back. A copy is STATE_DIR/superseded/TIME-REASON. It has the files, the modes and the
// encryption of the original, and it holds secrets, so it is removed after kSupersededLifetime.
//
// Thread rule: these functions block for the disk. No Manager may have the directory open.
#pragma once

#include <optional>
#include <string>

#include "base/types/result.h"
#include "base/types/time.h"

namespace shoal::manager {

// A week covers a weekend and the diagnosis that follows it.
inline constexpr int kSupersededDays = 7;
inline constexpr Duration kSupersededLifetime = std::chrono::hours(24 * kSupersededDays);

enum class Superseded {
  kForced,   // by `init --force-new-cluster` on this manager, which goes on using the original
  kYielded,  // by a cluster that was forced or restored elsewhere
  kLeft,     // by `leave --force`, when no other manager confirmed that it goes on
  kDamaged,
};

// Copies `manager_dir`, and returns the path of the copy. Except for kForced, the caller must then
// remove the original, because the copy may consist of hard links.
Result<std::string> keep_superseded(const std::string& manager_dir, Superseded reason,
                                    WallTime now);

std::optional<std::string> newest_superseded(const std::string& manager_dir, Superseded reason);

// Removes the copies that are older than kSupersededLifetime, and nothing that has another name.
void expire_superseded(const std::string& manager_dir, WallTime now);

// Locks each copy whose data key is in the clear, including renamed copies. Such a copy gives the
// CA key to anyone who has the disk. It goes on after a failure, and returns the first.
//
// A data key that was ever in the clear is also replaced. That is impossible for a copy that is
// damaged or needs an earlier unlock key, which keeps its data key until it expires.
Status lock_superseded(const std::string& manager_dir, const std::string& unlock_key);

}  // namespace shoal::manager
