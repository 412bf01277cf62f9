// The worker's side of an offer of assignment parts (model/assignment_parts.h).
#pragma once

#include <string>

#include "model/assignment_parts.h"
#include "proto/dispatch.pb.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

// Encodes the assignments as a leader would. `content` is the catalogue's, with the identities.
manager::PartList offerable_parts(const Catalogue& catalogue, const Catalogue::Content& content);
// Returns the value of Register.offered_parts.
std::string digests_of(const manager::PartList& offer);
// Adds the offered parts that the leader has confirmed to its first message of assignments.
Status add_confirmed_parts(const manager::PartList& offer, dispatch::ManagerMessage& message);

}  // namespace shoal::worker
