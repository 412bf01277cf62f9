// Decides whether a workload accepts a flow. No IO.
#pragma once

#include <span>
#include <string>

#include "diagnose/verdict/trace/subject.h"
#include "proto/agent_trace.pb.h"

namespace shoal::diagnose {

// Returns the hop "listener". `workload` names the namespace's owner in the finding.
diagnose::Hop judge_listeners(std::span<const agent::ListeningSocket> sockets,
                              const HostPort& destination, bool udp, const std::string& workload);

// `key` is the sysctl below /proc/sys/net that is set.
diagnose::Hop ping_ignored(const TraceSubject& subject, const std::string& key);

}  // namespace shoal::diagnose
