// The progress of a manager's move to a new address; see node_address.cc.
#pragma once

#include <optional>
#include <string>

#include "base/runtime/health.h"
#include "base/types/backoff.h"

namespace shoal::node {

struct ManagerMove {
  // It is set while the manager is stopped for the move, and empty for a state without autolock.
  std::optional<std::string> unlock_key;
  Instant retry_at;
  Backoff backoff{std::chrono::seconds(1), std::chrono::seconds(30)};
  std::optional<Instant> stale_since;  // The raft configuration has had another address since then.
  health::Source health;
};

}  // namespace shoal::node
