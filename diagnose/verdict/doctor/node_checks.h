// The checks of the nodes as a whole. Each adds one line to the checklist, and does no IO.
#pragma once

#include "diagnose/verdict/doctor/port_findings.h"
#include "diagnose/verdict/doctor/report.h"
#include "proto/control_cluster.pb.h"

namespace shoal::diagnose::doctor {

bool is_quorum_lost(const Survey& survey, const PortVerdicts& verdicts,
                    const control::GetRaftStatusResponse& raft);

// Reports nodes that are down or have no session. `quorum_lost` leaves out the managers, which the
// finding about the quorum names.
void check_nodes(const Survey& survey, const PortVerdicts& verdicts, bool quorum_lost,
                 Report& report);
void check_quorum(const Survey& survey, const PortVerdicts& verdicts,
                  const control::GetRaftStatusResponse& raft, Report& report);
// Blames the clocks that differ from those of most nodes.
void check_clocks(const Survey& survey, Report& report);
void check_versions(const Survey& survey, Report& report);

}  // namespace shoal::diagnose::doctor
