// The routes that examine this node, for `doctor`, `why`, the metrics and bug reports. They read
// the node's parts and the kernel, and change neither.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "api/backend/blocking_routes.h"
#include "base/types/health_warning.h"

namespace shoal {
class Clock;
class Rng;
class Strand;
}  // namespace shoal
namespace shoal::manager {
class Manager;
}
namespace shoal::worker {
class Containers;
}

namespace shoal::node {

struct Config;
struct Identity;
struct Paths;
class HostPart;
class WorkerPart;

// The parts that run at this moment. A pointer is null while its part does not run, and is valid
// only until the current job on the strand ends.
struct RunningParts {
  const Identity* identity = nullptr;
  HostPart* host = nullptr;
  WorkerPart* worker = nullptr;
  manager::Manager* manager = nullptr;
};

// Routes may copy this. What it refers to outlives every call, and so does the strand's thread.
struct AgentContext {
  const Paths& paths;
  const Config& config;  // as of the daemon's start
  Strand& strand;
  Clock& clock;
  Rng& rng;
  worker::Containers& containers;
  std::function<RunningParts()> parts;                   // strand only
  std::function<std::vector<HealthWarning>()> warnings;  // strand only
  // The names of the kernel features that the daemon did not find at its start, optional ones too.
  const std::vector<std::string>& missing_features;
};

void add_host_check_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_port_probe_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_path_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_trace_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_ingress_trace_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_metrics_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_bugreport_routes(api::BlockingRoutes& routes, const AgentContext& node);

inline void add_agent_routes(api::BlockingRoutes& routes, const AgentContext& node) {
  add_host_check_routes(routes, node);
  add_port_probe_routes(routes, node);
  add_path_routes(routes, node);
  add_trace_routes(routes, node);
  add_ingress_trace_routes(routes, node);
  add_metrics_routes(routes, node);
  add_bugreport_routes(routes, node);
}

}  // namespace shoal::node
