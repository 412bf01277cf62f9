// Decides when a job with the label shoal.schedule starts and ends a run. All state is in the
// Service, so a new leader decides as the old one would. Pure.
#pragma once

#include <optional>
#include <vector>

#include "manager/orchestrator/plan_tasks.h"
#include "manager/orchestrator/service_warnings.h"

namespace shoal::manager {

struct SchedulePlan {
  std::optional<UpdateService> step;  // It applies only if `tasks` changes nothing.
  std::optional<WallTime> look_again;
  std::vector<HealthWarning> warnings;
};

// `tasks` is the service's current plan. The result is empty for a service without a schedule.
SchedulePlan plan_schedule(const Store& store, const Service& service, const ServicePlan& tasks,
                           WallTime now);

}  // namespace shoal::manager
