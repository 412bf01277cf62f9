// The worker's side of an offer of assignment parts (model/assignment_parts.h).
#pragma once

#include <string>
#include <vector>

#include "model/assignment_parts.h"
#include "proto/dispatch.pb.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

// OfferedParts follows the catalogue, so that an offer costs the same however many networks and
// services there are. The strand owns it.
class OfferedParts {
 public:
  explicit OfferedParts(const Catalogue& catalogue);

  // The catalogue has applied `update`, which has changed `delta`.
  void follow(const Assignments& update, const ServiceDelta& delta);
  // Encodes the assignments as a leader would.
  manager::PartList offer(const std::vector<IdentityPtr>& identities);
  // Takes complete assignments that keep some groups, and adds what the other groups have lost.
  Assignments with_removals(Assignments complete);

 private:
  void load();
  void load_if_outdated();
  void renew_backend(const ServiceId& service, const TaskId& task);

  const Catalogue& catalogue_;
  manager::PartGroups groups_;
};

// Returns the value of Register.offered_parts.
std::string digests_of(const manager::PartList& offer);
// Adds the offered parts that the leader has confirmed to its first message of assignments, and
// returns the groups among them.
Result<std::vector<size_t>> add_confirmed_parts(const manager::PartList& offer,
                                                dispatch::ManagerMessage& message);

}  // namespace shoal::worker
