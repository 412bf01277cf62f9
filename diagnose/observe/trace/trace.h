// The two ends of a flow on this host, as proto/agent_trace.proto describes them. Call these from
// the host's network namespace. They block while they probe or sample.
#pragma once

#include <span>

#include "base/types/result.h"
#include "diagnose/verdict/trace/subject.h"
#include "proto/agent_trace.pb.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::diagnose {

// Validates the flow. The port is 0 for ICMP.
Result<HostPort> parse_flow(const agent::TraceFlow& flow);

// Fills in all of `out` except the name.
Status trace_destinations(const TraceSubject& subject, vxlan::NamespaceFd space,
                          const agent::TraceSourceRequest& request,
                          agent::TraceSourceResponse& out);

Result<agent::TraceTargetResponse> trace_target(const TraceSubject& subject,
                                                vxlan::NamespaceFd space,
                                                const agent::TraceTargetRequest& request);

}  // namespace shoal::diagnose
