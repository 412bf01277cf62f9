// Groups the faults between pairs of nodes, so that one cause gives one finding. It does no IO.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "diagnose/verdict/doctor/survey.h"
#include "diagnose/verdict/doctor/wording.h"

namespace shoal::diagnose::doctor {

// A fault on the way from one node to another.
struct PairFault {
  size_t from = 0;
  size_t to = 0;
  std::string what;  // the port, such as "4789/udp"; empty for a fault of all ports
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

// Sorts faults of one kind into groups: all pairs, one node and all others, or one pair.
std::vector<FaultGroup> group_faults(const std::vector<PairFault>& faults,
                                     std::set<NodePair> passed);

Words nodes_of(const Survey& survey, const FaultGroup& group);
// Returns a phrase such as "from h1 to h2".
std::string direction_of(const Survey& survey, const FaultGroup& group);
// Returns a sentence about the probes of a flow that failed.
std::string measurement_of(const Survey& survey, const PairFault& fault);

}  // namespace shoal::diagnose::doctor
