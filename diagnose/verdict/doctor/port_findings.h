// Decides what the probes of a Survey prove. A port counts as blocked only if neither an address
// conflict, Shoal's own filter, a dead or slow link nor random loss explains its probes. It does no
// IO.
#pragma once

#include <string>
#include <vector>

#include "diagnose/verdict/doctor/fault_groups.h"
#include "diagnose/verdict/doctor/links.h"
#include "proto/finding.pb.h"

namespace shoal::diagnose::doctor {

struct PortVerdicts {
  Links links;
  std::vector<Conflict> conflicts;   // by node
  std::vector<bool> down;            // by node
  std::vector<FaultGroup> filtered;  // by Shoal's own source filter
  std::vector<FaultGroup> dead;
  std::vector<FaultGroup> slow;
  std::vector<FaultGroup> lossy;
  std::vector<FaultGroup> blocked;
  std::vector<FaultGroup> black_holes;
  // Managers that do not answer, and whose cluster port resets the connections of all nodes.
  std::vector<const Flow*> refusing;

  // A finding explains why the port fails between these nodes, in either direction.
  bool is_explained(size_t one, size_t other, const std::string& port) const;
  // A finding explains why the node may have no session.
  bool cannot_reach_a_manager(const Survey& survey, size_t node) const;
};

// The result points into `survey`.
PortVerdicts judge_ports(const Survey& survey);

diagnose::Finding blocked_port_finding(const Survey& survey, const FaultGroup& group);
diagnose::Finding black_hole_finding(const Survey& survey, const FaultGroup& group);

}  // namespace shoal::diagnose::doctor
