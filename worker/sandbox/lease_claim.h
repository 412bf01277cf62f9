// The values that a container runtime and the LeaseKeeper (lease_keeper.h) exchange.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "model/objects.h"

namespace shoal::worker {

// A lease, as its container stores it.
struct StoredLease {
  manager::Endpoint endpoint;  // Only an overlay's endpoint has a node ID.
  std::optional<uint64_t> generation{};
  WallTime confirmed_at{};  // The lease was still valid at this time.
};

// Makes the lease of an attach belong to a container.
struct LeaseClaim {
  std::optional<StoredLease> last{};  // the container's previous lease on that network
  bool lost = false;                  // The container did not give that lease up itself.
  bool automatic = false;             // No user has asked for this attach.
};

// Says what a new lease should have in common with its container's previous one.
struct LeaseTerms {
  // The lease gets these where they are free, and where no container has them as fixed addresses.
  std::vector<Ip> addresses{};
  std::optional<Mac> mac{};
  // If this is set, the lease is refused with ErrorReason::kStaysDisconnected when its name, a
  // fixed address or an alias has gained another owner since `confirmed_at`.
  EndpointId replaces{};
  WallTime confirmed_at{};
};

// Says what has become of a container's endpoint.
struct LeaseReport {
  enum class State : uint8_t {
    kAttached,
    kSuspended,     // A later lease has one of its addresses.
    kDetached,      // It is in no namespace, and nobody has taken it away.
    kRevoked,       // It was lost in a restore, or with the node's membership.
    kDisconnected,  // An operator has taken it away.
  };
  State state = State::kDetached;
  bool held = false;        // An attach may use the lease without a manager.
  bool can_attach = false;  // An attach would not have to wait.
  std::optional<uint64_t> generation{};
  WallTime confirmed_at{};
};

}  // namespace shoal::worker
