// Compares a container's published ports with its sockets.
//
// Thread rule: any thread except the strand. It blocks.
#pragma once

#include "diagnose/observe/agent.h"
#include "proto/agent_workloads.pb.h"
#include "proto/containers.pb.h"
#include "worker/kernel/namespace_check.h"

namespace shoal::diagnose {

// `out` has the container's name and service.
Status add_dead_ports(const AgentContext& node, const containers::Container& container,
                      const vxlan::NamespaceFd& netns, agent::Symptoms& out);

}  // namespace shoal::diagnose
