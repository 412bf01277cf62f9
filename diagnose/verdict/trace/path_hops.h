// Turns what a trace found along a path into hops: VIPs, interfaces, routes, neighbors, encryption
// and forwarding. No IO.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "diagnose/verdict/trace/subject.h"
#include "proto/agent_trace.pb.h"
#include "vxlan/model/model.h"

namespace shoal::diagnose {

using VipBackends = std::map<Ip, std::vector<Ip>>;
// Returns false if the address is no VIP.
bool trace_vip(const TraceSubject& subject, const Result<VipBackends>& vips, const Ip& address,
               agent::DestinationTrace& out);

// `link` is the one that holds the address.
diagnose::Hop judge_interface(const TraceSubject& subject, const vxlan::NamespaceState& inside,
                              const Result<vxlan::Link>& link, const Ip& address);
// `inside` has the links of the workload's namespace.
diagnose::Hop no_route(const TraceSubject& subject, const vxlan::NamespaceState& inside,
                       const Ip& destination, const Error& error);
diagnose::Hop silent_neighbor(const TraceSubject& subject, const std::string& link,
                              const Ip& next_hop, bool is_gateway);
diagnose::Hop wrong_neighbor(const TraceSubject& subject, const std::string& link,
                             const Ip& address, const Mac& mac, const Mac& cached, bool permanent);
diagnose::Hop isolated_ports(const TraceSubject& subject, const TracedEndpoint& endpoint,
                             const std::string& from, const std::string& to);

struct EspFacts {
  bool has_policy = false;
  bool sends = false;  // The kernel has a state for packets to the peer.
  bool receives = false;
};
diagnose::Hop judge_esp(const TraceSubject& subject, const Ip& vtep, const EspFacts& esp);
diagnose::Hop no_underlay_route(const TraceSubject& subject, const Ip& vtep, const Error& error);

// `key` is the sysctl below /proc/sys/net that is 0. `everywhere` says that the global one is too.
diagnose::Hop forwarding_disabled(const TraceSubject& subject, const std::string& key, bool v4,
                                  bool everywhere);
diagnose::Hop no_onward_route(const TraceSubject& subject, const Ip& destination,
                              const Error& error);
// For a published port. `key` is below /proc/sys, and `in` is the interface of arrival.
diagnose::Hop inbound_forwarding_disabled(const std::string& hostname, const std::string& in,
                                          const std::string& key, bool everywhere);

// The rules and tables are only a model of what the kernel does, and shoald may have repaired them
// since they were read. An answered probe therefore overrules a failed hop.
void overrule_by_probes(agent::DestinationTrace& trace);

}  // namespace shoal::diagnose
