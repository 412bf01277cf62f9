// Docker's document of a volume.
#pragma once

#include "api/view/value.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

// Returns the document of GET /volumes/NAME.
Value docker_volume_document(const containers::Volume& volume);

}  // namespace shoal::cli
