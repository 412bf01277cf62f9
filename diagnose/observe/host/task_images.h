// Lists the images of the tasks that run on this node, which `shoal doctor` compares.
#pragma once

#include <vector>

#include "diagnose/observe/agent.h"
#include "proto/agent_host.pb.h"

namespace shoal::diagnose::host_check {

// It may wait for containerd, and returns no images if the containers cannot be listed.
std::vector<agent::TaskImage> list_task_images(const AgentContext& node);

}  // namespace shoal::diagnose::host_check
