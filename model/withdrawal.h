// A Withdrawal is a node's statement, by gossip, that one of its tasks no longer serves.
// docs/protocol/gossip.md has the rules.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "model/services.h"

namespace shoal::manager {

struct Withdrawal {
  // The numbers are sent to other nodes: never change or reuse one.
  enum class Kind : uint8_t {
    kRevoked = 0,    // The task serves after all.
    kDoubtful = 1,   // It must get no traffic, but its process may still run.
    kLost = 2,       // Its network namespace is gone, and containerd does not say how it exited.
    kCompleted = 3,  // It exited by itself, with code 0.
    kFailed = 4,     // It ended in any other way.
  };

  Kind kind = Kind::kDoubtful;
  int32_t exit_code = 0;
  bool confirmed = false;  // A leader has accepted the sender's host since its boot.

  bool has_ended() const { return kind >= Kind::kLost; }
  friend bool operator==(const Withdrawal&, const Withdrawal&) = default;
};

using WithdrawalKey = std::pair<NodeId, TaskId>;  // The node is the sender.
using Withdrawals = std::map<WithdrawalKey, Withdrawal>;

}  // namespace shoal::manager
