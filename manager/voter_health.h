// The wording for managers that make no progress in raft: health warnings, and the state that
// `raft status` shows. Pure.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/types/health_warning.h"
#include "raft/driver/driver.h"

namespace shoal::manager {

// A node that is really gone is marked down before this time has passed.
inline constexpr Duration kSilenceWarningDelay = std::chrono::seconds(30);

// Returns the warning about this manager's own raft member, unless a disk error is the cause.
// `name` identifies the node in commands.
std::optional<HealthWarning> own_raft_warning(const raft::RaftStatus& status,
                                              const std::string& name);

// Returns the leader's warning about a member. `unexplained` means that the node is up, and reports
// no fault of its manager.
std::optional<HealthWarning> member_warning(const raft::MemberStatus& member,
                                            const std::string& name, bool unexplained);

// Returns why this member takes no part in raft, or an empty string.
std::string own_raft_state(const raft::RaftStatus& status);

}  // namespace shoal::manager
