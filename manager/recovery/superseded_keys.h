// Keeps the superseded copies of a manager's state (superseded.h) in step with the unlock key.
#pragma once

#include <string>

namespace shoal::manager {

// Seals each copy that the unlock key `from` opens under `to` instead. A copy has the CA key, and
// may share its data key with the running manager. A failure is logged. Any thread.
void relock_superseded(const std::string& manager_dir, const std::string& from,
                       const std::string& to);

}  // namespace shoal::manager
