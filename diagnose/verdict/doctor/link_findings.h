// Words the faults of whole links, which port_findings.h has found. These functions do no IO.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "diagnose/verdict/doctor/port_findings.h"

namespace shoal::diagnose::doctor {

// Returns the findings about dead and lossy links, and about the drops of Shoal's source filter.
std::vector<diagnose::Finding> link_findings(const Survey& survey, const PortVerdicts& verdicts);
// For a possible conflict, the finding gives the observation and the candidates.
diagnose::Finding conflict_finding(const Survey& survey, size_t node, Conflict conflict);

// What a survey of two nodes shows, for `shoal why`.
struct LinkReport {
  // An address conflict, a dead link, or the drops of the source filter. It explains every port.
  std::optional<diagnose::Finding> cause;
  std::optional<diagnose::Finding> loss;
  std::map<std::string, diagnose::Finding> blocked;  // by port, such as "4789/udp"
  std::map<agent::ProbeKind, std::string> ports;
  std::set<std::string> open;  // the ports whose probes all passed
};
LinkReport judge_link(const Survey& survey);

}  // namespace shoal::diagnose::doctor
