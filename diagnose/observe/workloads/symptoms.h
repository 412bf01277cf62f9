// Looks for signs that the program in a container is in trouble.
//
// Thread rule: any thread except the strand. It blocks.
#pragma once

#include "diagnose/observe/agent.h"
#include "proto/agent_workloads.pb.h"

namespace shoal::diagnose {

Result<agent::CheckWorkloadsResponse> check_workloads(const AgentContext& node,
                                                      const agent::CheckWorkloadsRequest& request,
                                                      api::Caller& caller);

}  // namespace shoal::diagnose
