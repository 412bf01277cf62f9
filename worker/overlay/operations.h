// Inside the worker: its running attaches and detaches, and small translations. Not for others.
#pragma once

#include "worker/overlay/worker.h"
#include "worker/session/record.h"

namespace shoal::worker {

struct Worker::AttachOp {
  AttachRequest request;
  std::function<void(Result<Attached>)> done;
  std::function<void()> over;  // ends the turn in the namespace's queue
  EndpointId id;
  // While another endpoint has the name.
  std::optional<Error> taken;  // what the managers say of it; set while this waits
  bool freed = false;          // a lease of that name was given back since they were asked
  Instant patient_until;
  std::unique_ptr<Timer> patience;
  bool awaits = false;  // the endpoint that the managers made for a task
};

struct Worker::DetachOp {
  EndpointId id;
  std::function<void(Status)> done;
  std::function<void()> over;
  std::unique_ptr<Timer> patience;  // set while it waits for a manager
};

EndpointRecord record_of(const Attachment& attachment, const Ip& vtep);
OverlayNetwork overlay_of(const manager::Network& network);
// All but `self` that told a key and where they are reached.
std::vector<TunnelHost> tunnel_hosts_of(const std::map<NodeId, manager::Node>& nodes,
                                        const NodeId& self);

}  // namespace shoal::worker
