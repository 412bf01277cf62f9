// Judges the containers of one host that belong to no service. It does no I/O.
#pragma once

#include <string>
#include <vector>

#include "diagnose/verdict/host/verdicts.h"
#include "proto/containers.pb.h"

namespace shoal::diagnose::host_check {

struct ContainerFacts {
  std::string name;
  WallTime created_at;
  containers::ContainerStatus status;
  // The lengths of its runs that the event log still has, the newest first.
  std::vector<Duration> runs;
};

// Reports containers that keep restarting, have used up their restarts, or are unhealthy.
Outcome judge_containers(const std::string& host, const std::vector<ContainerFacts>& containers,
                         WallTime now);

}  // namespace shoal::diagnose::host_check
