// Resolves a name as a workload would, with real queries from inside its network namespace.
//
// The resolver waits 5 s for a dead upstream. To explain a failure sooner, the trace also queries
// the upstreams itself, from the namespace in which the resolver would.
#pragma once

#include <string>
#include <vector>

#include "diagnose/verdict/trace/name_verdict.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::diagnose {

struct NameSetup {
  std::string resolv_conf;  // the contents of the workload's files
  std::string hosts;
  uint16_t resolver_port = 0;          // behind the redirect of port 53; 0 if there is no resolver
  bool shared_resolver = false;        // It forwards to Docker's resolver.
  std::vector<ZonedIp> own_upstreams;  // from --dns
  std::vector<ZonedIp> host_upstreams;
};

// Call it from the host's namespace. It blocks for at most 1.3 s.
Result<agent::NameTrace> trace_name(const TraceSubject& subject, const vxlan::NamespaceFd& space,
                                    const NameSetup& setup, const std::string& name);

}  // namespace shoal::diagnose
