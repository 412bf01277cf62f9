// AssignmentChange is one update from the leader, together with what it changed. The catalogue has
// already applied the update when a subscriber receives it. Pure.
#pragma once

#include "base/types/time.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

struct AssignmentChange {
  const Assignments& update;
  Instant opened;  // When the stream that delivered the update was opened.

  // A complete update sets each of these four.
  bool nodes = false;
  bool services = false;
  // A service was added, removed or renamed, or its networks changed. Most updates of a service
  // change only its tasks.
  bool service_names = false;
  // A network, a node or a service changed. These are the objects that every node receives.
  bool shared_objects = false;

  // The update adds, changes or removes the endpoint of a task.
  bool task_endpoints = false;
};

// `before` is the catalogue that has not applied `update` yet.
AssignmentChange describe_change(const Catalogue& before, const Assignments& update,
                                 Instant opened);

}  // namespace shoal::worker
