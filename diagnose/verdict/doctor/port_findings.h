// Decides what the probes of a Survey prove. These functions do no IO.
#pragma once

#include <string>
#include <vector>

#include "diagnose/verdict/doctor/survey.h"
#include "proto/finding.pb.h"

namespace shoal::api::doctor {

// A fault on the way from one node to another.
struct PairFault {
  size_t from = 0;
  size_t to = 0;
  std::string what;  // the port, such as "4789/udp"; empty for an MTU black hole
  const Flow* flow = nullptr;
};

// Faults that one finding reports.
struct FaultGroup {
  std::vector<size_t> senders;
  std::vector<size_t> receivers;
  bool both_directions = false;
  bool scattered = false;  // Not every sender fails to reach every receiver.
  std::vector<PairFault> faults;
};

struct PortVerdicts {
  std::vector<bool> down;  // by node
  std::vector<FaultGroup> blocked;
  std::vector<FaultGroup> black_holes;
  // Managers that do not answer, and whose cluster port resets the connections of all nodes.
  std::vector<const Flow*> refusing;

  // Looks in both directions.
  bool is_blocked(size_t one, size_t other, const std::string& port) const;
  bool cannot_reach_a_manager(size_t node) const;
};

// The result points into `survey`.
PortVerdicts judge_ports(const Survey& survey);

diagnose::Finding blocked_port_finding(const Survey& survey, const FaultGroup& group);
diagnose::Finding black_hole_finding(const Survey& survey, const FaultGroup& group);

}  // namespace shoal::api::doctor
