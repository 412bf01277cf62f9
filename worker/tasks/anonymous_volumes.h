// Gives a task the anonymous volumes of its slot (model/slot_volumes.h). Pure.
//
// Such a volume is writable and local, and its target is a path for data, unlike /run.
#pragma once

#include "model/services.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// Returns the names of a container's anonymous volumes by target, as many as a status can carry.
manager::Labels anonymous_volumes_of(const containers::ContainerSpec& container);

// Replaces the anonymous volumes of a task's `spec` with named ones. `with_image` is that spec with
// the mounts for its image's volumes. Each name comes from the slot's `last` container, which may
// be empty, or else from the slot's record. A new volume is named as in a Compose project.
void name_slot_volumes(const containers::ContainerSpec& with_image,
                       const containers::ContainerSpec& last, containers::ContainerSpec& spec);

}  // namespace shoal::worker
