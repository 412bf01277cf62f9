// The packets that CheckHost sends: to DNS upstreams and to managers. Every function blocks until
// it has its answer or `deadline` has passed, and works on any thread except the strand.
#pragma once

#include <chrono>
#include <vector>

#include "diagnose/verdict/host/manager_verdict.h"
#include "worker/dns/policy/upstream_address.h"

namespace shoal::diagnose::host_check {

using Moment = std::chrono::steady_clock::time_point;

PortFacts probe_tcp(const HostPort& address, Moment deadline);
// Sends one datagram, and waits briefly for an ICMP error.
PortFacts probe_udp(const HostPort& address, Moment deadline);
// Finds the largest ICMP echo request that is answered without fragmentation.
EchoFacts probe_path_mtu(const Ip& address, Moment deadline);
// Any answer counts, even a refusal. No query needs a server beyond the upstream.
UpstreamFacts probe_upstream(const worker::dns::UpstreamAddress& upstream, Moment deadline);

}  // namespace shoal::diagnose::host_check
