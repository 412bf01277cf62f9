// LifeSigns: who is heard by other ways than a session. Gossip is one: a ping costs a datagram each
// way, and many go and are answered in one wake-up; a heartbeat wakes gRPC's threads on both sides
// several times.
//
// On the strand; outlives the manager.
#pragma once

#include <optional>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/time.h"
#include "manager/liveness/inquiry.h"
#include "model/invitation.h"
#include "model/withdrawal.h"

namespace shoal::manager {

class LifeSigns {
 public:
  virtual ~LifeSigns() = default;
  // When this node lived last, as far as is known here.
  virtual std::optional<Instant> heard(const NodeId& node) const = 0;
  // Returns the members that gossip has marked as failed, or that have left.
  virtual std::vector<NodeId> failed() const { return {}; }
  // Returns the end of the hold time while the node's data plane sends beacons.
  virtual std::optional<WallTime> kept_until(const NodeId& /*node*/) const { return std::nullopt; }
  // Returns the tasks that their nodes have withdrawn, or null. It is valid during this turn.
  virtual const Withdrawals* withdrawals() const { return nullptr; }
  // Makes those who live be heard, soon.
  virtual void ask(const std::vector<NodeId>& nodes) = 0;
  // The node may be this one. With `every_route`, copies also go through other nodes.
  virtual void invite(const NodeId& /*node*/, const Invitation& /*invitation*/,
                      bool /*every_route*/) {}
  // Asks other nodes about silent ones. The second method returns the latest positive answer.
  virtual void inquire(const Inquiry& inquiry) = 0;
  virtual std::optional<WitnessReport> witnessed(const NodeId& node) const = 0;
  // Pings a node at an address. The second method returns when the node last answered there.
  virtual void check_address(const NodeId& node, const HostPort& address) = 0;
  virtual std::optional<Instant> answered_at(const NodeId& node, const HostPort& address) const = 0;
};

}  // namespace shoal::manager
