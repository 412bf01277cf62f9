// Adds the hop "policy" to the traces of `shoal why`. Without a label, there is no such hop.
//
// Thread rule: only the strand calls these.
#pragma once

#include "diagnose/observe/agent.h"
#include "diagnose/verdict/trace/subject.h"
#include "proto/agent_ingress.pb.h"

namespace shoal::diagnose {

// Judges the flow by the source's shoal.allow.out. `dns_servers` are those of its --dns.
void add_outbound_policy(const RunningParts& parts, const TraceSubject& source,
                         const std::vector<Ip>& dns_servers, agent::DestinationTrace& trace);
// Judges the flow by the target's shoal.allow.in.
void add_inbound_policy(const RunningParts& parts, const TraceSubject& target,
                        const agent::TraceTargetRequest& request, agent::TraceTargetResponse& out);
// Judges the client by shoal.allow.published. The hop is empty if the port is only recorded.
void add_published_policy(const RunningParts& parts,
                          const agent::TracePublishedPortRequest& request,
                          agent::TracePublishedPortResponse& out);

}  // namespace shoal::diagnose
