// EndpointStore keeps one record for each endpoint of a driver.
//
// A record outlives the process but need not survive a power failure, because no namespace does.
// Writes happen in the order of the calls, and each costs the same however many records exist.
// Calls and callbacks run on the strand, and a callback never runs during its call.
#pragma once

#include <functional>
#include <map>

#include "worker/sandbox/state/attachments.h"

namespace shoal::worker {

using EndpointRecords = std::map<EndpointId, Attachment>;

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
