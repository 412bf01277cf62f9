// The OCI runtime in the specs of containers and services.
//
// A service names its runtime in its container's setting, or in the label shoal.runtime, which a
// stack file can reach. Both stay as they were sent. The leader copies the name to
// TaskSpec::runtime whenever it stores a spec. The scheduler reads only that field, and a change of
// the label replaces the tasks.
#pragma once

#include <string>

#include "base/types/result.h"
#include "model/services.h"
#include "proto/containers.pb.h"

namespace shoal {

// Returns "" if the spec names none. The daemon adds its default when it creates a container, so a
// container without a runtime comes from 0.3.0 or earlier, and runs with runc.
std::string runtime_of(const containers::ContainerSpec& spec);
// An empty name removes the setting.
void set_runtime(const std::string& name, containers::ContainerSpec& spec);
Status check_runtime(const containers::ContainerSpec& spec);

// Sets spec.task.runtime. Returns kInvalidArgument if the setting and the label differ.
Status choose_task_runtime(manager::ServiceSpec& spec);

}  // namespace shoal
