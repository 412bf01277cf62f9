// Judges services by their tasks, for `doctor` and the live page. It does no IO.
//
// A service below its desired count always has a finding. That is a note while the service merely
// scales, updates or follows its schedule.
#pragma once

#include <map>
#include <string>

#include "base/types/time.h"
#include "diagnose/verdict/doctor/report.h"
#include "proto/control.pb.h"

namespace shoal::diagnose::doctor {

struct ServiceVerdict {
  Findings findings;
  std::vector<std::string> looping_tasks;  // the IDs of running tasks that are between two exits
};

// Returns a verdict for each service, by its ID.
std::map<std::string, ServiceVerdict> judge_each_service(
    const control::ListServicesResponse& services, const control::ListTasksResponse& tasks,
    WallTime now);
Findings judge_services(const control::ListServicesResponse& services,
                        const control::ListTasksResponse& tasks, WallTime now);

}  // namespace shoal::diagnose::doctor
