// The judge's own reading of what a user has asked for. It shares no code with the scheduler.
#pragma once

#include <string>

#include "model/services.h"

namespace shoal::cluster_sim::judge {

bool has_stable_slots(const manager::ServiceSpec& spec);
// That is a stable slot, a device, a writable bind or named volume, or a sole replica's anonymous
// volume.
bool has_lasting_storage(const manager::ServiceSpec& spec);
// Whether its replicas wait for their nodes. Unless the service opts out, they do with a named
// volume, and a sole replica also does with a writable bind or an anonymous volume.
bool waits_for_its_nodes(const manager::ServiceSpec& spec);
// Returns the name of the first named volume, or "".
std::string named_volume_of(const manager::ServiceSpec& spec);
// Returns zero unless the spec sets a period.
Duration stop_grace_period(const manager::ServiceSpec& spec);
// Returns how long the health check may take to give its verdict, or zero without one.
Duration health_check_delay(const manager::ServiceSpec& spec);
// It knows node.id, node.hostname, node.role and node.labels. Any other key is a bug of the run.
bool meets_constraints(const manager::ServiceSpec& spec, const manager::Node& node);

}  // namespace shoal::cluster_sim::judge
