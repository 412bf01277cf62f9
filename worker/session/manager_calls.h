// ManagerCalls is the port through which the overlay driver calls the leader.
//
// Thread rule: the strand makes every call, and the callbacks run on the strand.
#pragma once

#include <functional>
#include <string>

#include "base/types/result.h"
#include "containers/network/lease_claim.h"
#include "model/objects.h"

namespace shoal::worker {

struct Lease {
  manager::Endpoint endpoint;
  manager::Network network;
};

// Calls to the leader, found anew and repeated until their deadline.
class ManagerCalls {
 public:
  virtual ~ManagerCalls() = default;
  // Idempotent by id; answered by `deadline` at the latest. kUnavailable and kDeadlineExceeded: it
  // may have happened. `spec` already includes the addresses and the MAC of `terms`.
  virtual void attach(const EndpointId& id, const std::string& network,
                      const manager::EndpointSpec& spec, const LeaseTerms& terms, Instant deadline,
                      std::function<void(Result<Lease>)> done) = 0;
  // Idempotent: what is gone is detached.
  virtual void detach(const EndpointId& id, std::function<void(Status)> done) = 0;
  // Idempotent; the deadline and the errors are those of attach().
  virtual void rename(const EndpointId& id, const std::string& name, Instant deadline,
                      std::function<void(Status)> done) = 0;
  // Whether a session with the leader is active now.
  virtual bool reachable() const = 0;
  // Nodes are heard again, or somebody waits: if no session is active, tries for one soon.
  virtual void hurry() = 0;
  // Gossip misses the host of `manager`: if it serves the session, it must answer soon or lose it.
  virtual void doubt(const HostPort& manager) = 0;
  // This node follows what they said of services, up to this round.
  virtual void tell_services_in_place(uint64_t round) = 0;
  // The inbound rules in the kernel follow the identities up to this round.
  virtual void tell_identities_in_place(uint64_t round) = 0;
};

}  // namespace shoal::worker
