// The values that the container engine exchanges with the keeper of its leases.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/types/result.h"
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
  std::string ifname{};  // It is empty unless the endpoint is in a namespace.
};

struct Attached {
  manager::Endpoint endpoint;
  std::string ifname;
  uint32_t mtu = 0;
  std::optional<uint64_t> generation{};  // as in StoredLease
};

// The calls of the container engine for the leases that its containers hold. The strand owns the
// object, and every callback runs on the strand.
class ContainerLeases {
 public:
  virtual ~ContainerLeases() = default;
  virtual void restore(const std::vector<StoredLease>& held) = 0;
  // `changed` receives the ID of an endpoint whose LeaseReport may have changed by itself.
  virtual void watch(std::function<void(const EndpointId&)> changed) = 0;
  // Removes an endpoint from its namespace. Its lease is released unless it is held.
  virtual void park(const EndpointId& id, const std::function<void(Status)>& done) = 0;
  // Ends the hold, and releases the lease if it is parked.
  virtual void release(const EndpointId& id, const std::function<void(Status)>& done) = 0;
};

}  // namespace shoal::worker
