// EndpointStore keeps one record for each endpoint of a driver.
//
// A record outlives the process but need not survive a power failure, because no namespace does.
// The exception is survives_reboot().
// Writes happen in the order of the calls, and each costs the same however many records exist.
// Calls and callbacks run on the strand, and a callback never runs during its call.
#pragma once

#include <functional>
#include <map>

#include "worker/sandbox/state/attachments.h"

namespace shoal::worker {

using EndpointRecords = std::map<EndpointId, Attachment>;

// The ingress endpoint needs no namespace. Its record lets a rebooted node open the published ports
// without a manager, and must not come back once the address is released.
inline bool survives_reboot(const Attachment& record) {
  return record.is_gate() && !record.endpoint.network_id.empty();
}

class EndpointStore {
 public:
  virtual ~EndpointStore() = default;
  virtual void save_endpoint(Attachment attachment, std::function<void(Status)> done) = 0;
  // Succeeds if there is no such record.
  virtual void forget_endpoint(const EndpointId& id, std::function<void(Status)> done) = 0;
};

// The overlay driver's state at a start.
struct OverlayRecords {
  EndpointRecords attachments;
  uint64_t epoch = 0;  // of gossip; it grows with every start
};

}  // namespace shoal::worker
