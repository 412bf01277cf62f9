// Probes the cluster's ports between two nodes.
#pragma once

#include <string>

#include "api/backend/caller.h"
#include "diagnose/verdict/doctor/link_findings.h"

namespace shoal::diagnose {

struct ProbedNode {
  std::string id;
  std::string hostname;
};

// A healthy link takes 0.2 seconds, and a dead one 2.5. Unless `ask_other` is set and that node
// answers, only `one` sends probes, and none over UDP. Call Caller::set_self() first.
doctor::LinkReport probe_link(api::Caller& caller, const ProbedNode& one, const ProbedNode& other,
                              bool ask_other);

}  // namespace shoal::diagnose
