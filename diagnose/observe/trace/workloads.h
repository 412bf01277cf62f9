// Finds the containers and attached endpoints of this host, and prepares one for a trace.
//
// A handle is the ID of a container or an endpoint. The namespace always comes from this daemon's
// own records, so a caller cannot name another one.
//
// Thread rule: any thread except the strand.
#pragma once

#include <string>
#include <vector>

#include "diagnose/observe/agent.h"
#include "diagnose/observe/trace/name_trace.h"
#include "proto/agent_trace.pb.h"
#include "worker/kernel/namespace_check.h"

namespace shoal::diagnose {

Result<agent::DescribeWorkloadResponse> describe_workload(
    const AgentContext& node, const agent::DescribeWorkloadRequest& request);

struct OpenedWorkload {
  worker::OpenedNamespace space;
  TraceSubject subject;
  bool is_container = false;
  NameSetup names;  // without the contents of files
};

// The subject describes `addresses` and their ports. Fails with kNotFound if the workload is gone.
Result<OpenedWorkload> open_workload(const AgentContext& node, const std::string& handle,
                                     const std::vector<HostPort>& addresses);

}  // namespace shoal::diagnose
