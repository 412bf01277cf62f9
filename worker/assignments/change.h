// AssignmentChange is one update from the leader, together with what it changed. The catalogue has
// already applied the update when a subscriber receives it. Pure.
#pragma once

#include "base/types/time.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

// Its `services` and `backends` list what has changed. Subscribers use them instead of the update's
// own lists, which differ between the versions of the leader. The objects that were preloaded from
// the cache are in no change, so a subscriber reads the catalogue once when it starts.
struct AssignmentChange : ServiceDelta {
  const Assignments& update;
  Instant opened;  // When the stream that delivered the update was opened.

  // A complete update sets each of these three.
  bool nodes = false;
  // A service was added, removed or renamed, or its networks changed.
  bool service_names = false;
  // A network, a node or one of `services` changed. A change of backends alone does not set it.
  bool shared_objects = false;

  // The update adds, changes or removes the endpoint of a task.
  bool task_endpoints = false;
  // Nodes have withdrawn or restored these backends, and `update` is empty.
  bool from_gossip = false;
  // Gossip has brought the end of these backends. They may have been withdrawn already.
  Catalogue::BackendKeys ended{};
};

AssignmentChange apply_update(Catalogue& catalogue, const Assignments& update, Instant opened);

}  // namespace shoal::worker
