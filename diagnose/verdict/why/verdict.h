// Decides which cause explains the facts about one path. It does no IO.
//
// A probe outranks an examination: a hop that seems broken is no cause if packets get through it.
// A cause is named only if the measurements exclude the others, above all random loss. Among
// several faults, the cause is the one that must be fixed first.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "diagnose/verdict/doctor/link_findings.h"
#include "diagnose/verdict/why/report.h"
#include "proto/agent_paths.pb.h"

namespace shoal::diagnose::why {

// The facts about the path to one address.
struct Leg {
  std::string source_node;  // hostnames
  std::string target_node;  // empty if the address belongs to no workload
  std::string target;       // such as "task web.1"
  agent::DestinationTrace trace;

  std::optional<agent::TraceTargetResponse> arrival;
  std::string unexamined;    // why `arrival` is absent although the target is a workload
  bool node_silent = false;  // The target's node does not answer the managers.

  bool policy_in_use = false;  // Some workload in the cluster has a network policy.

  bool crosses_underlay = false;
  std::optional<agent::PathCheck> path;
  std::string path_unknown;  // why `path` is absent

  uint64_t checksum_errors = 0;  // counted at either end during the probes
  bool echo_arrived = false;     // The target counted echo requests during the probes.

  // A failed hop that applies only if nothing answers, such as "the node is down".
  std::optional<Hop> if_silent;
  // A failed hop that applies in any case. A paused container still completes handshakes.
  std::optional<Hop> stopped;
  // This explains a missing neighbor entry, FDB entry or ESP key.
  std::optional<Finding> blocked_control_port;
  // The probes of the cluster's ports between the two nodes. See needs_link().
  std::optional<doctor::LinkReport> link;
  // A fault of the target's program. It counts only if the packets arrive.
  std::optional<Finding> application;
};

// Reports whether a neighbor or FDB entry that gossip should have delivered is missing.
bool lacks_peer_entry(const Leg& leg);
bool lacks_keys(const Leg& leg);
// Reports whether the leg fails between the nodes, so that only Leg::link can tell why.
bool needs_link(const Leg& leg);

// Returns the hops of the leg in the packet's order, and the cause.
Report judge(const Leg& leg);
// Returns the hops of one leg, which fails if any does, and one line for each other leg.
Report judge_backends(const std::vector<Leg>& legs);

// Returns a phrase such as "timed out".
std::string outcome_text(const agent::ProbeResult& probe);
// Turns a failed hop into a passed one, because real packets got through.
void overrule(Hop& hop);
Finding unexplained(const std::string& summary, std::vector<std::string> evidence,
                    std::vector<std::string> nodes);

}  // namespace shoal::diagnose::why
