// Lists the services that do not fail over by themselves, because they have data. It does no IO.
#pragma once

#include "diagnose/verdict/doctor/report.h"
#include "proto/control.pb.h"

namespace shoal::diagnose::doctor {

// Returns one note, or nothing. It leaves out the services that have the label shoal.stable, and
// the local data of Compose projects, because their deployment says where they stay.
Findings judge_failover(const control::ListServicesResponse& services,
                        const control::ListTasksResponse& tasks);

}  // namespace shoal::diagnose::doctor
