// Translates the releases of a project; see proto/releases.proto.
#pragma once

#include "model/command.h"
#include "proto/releases.pb.h"

namespace shoal::manager::wire {

services::ProjectHistory to_wire(const ProjectHistory& history);
Result<ProjectHistory> from_wire(const services::ProjectHistory& history);
services::ReleaseStep to_wire(const RecordRelease& step);
Result<RecordRelease> from_wire(const services::ReleaseStep& step);

}  // namespace shoal::manager::wire
