// The routes that examine this node, for `doctor`, `why` and the metrics. They read the node's
// parts and the kernel, and change neither. AgentContext is all that they know of the daemon.
#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "api/backend/blocking_routes.h"
#include "base/ports/ports.h"
#include "base/runtime/strand.h"
#include "diagnose/observe/parts.h"
#include "diagnose/verdict/host/clock_diagnosis.h"

namespace shoal::manager {
class Manager;
}
namespace shoal::worker {
class Containers;
}

namespace shoal::diagnose {

class FlowRecorder;

// The public facts of a node that is part of a cluster.
struct NodeIdentity {
  NodeId node;
  ClusterId cluster;
  manager::Role role = manager::Role::kWorker;
  HostPort advertise;
  HostPort listen;
  Ip data_path;
  uint16_t data_path_port = 0;
  uint16_t gossip_port = 0;
  std::string certificate;       // PEM
  std::string root_certificate;  // PEM
};

// The parts that run at this moment. A pointer is null while its part does not run, and is valid
// only until the current job on the strand ends.
struct RunningParts {
  std::optional<NodeIdentity> identity;
  ObservedHost* host = nullptr;
  ObservedWorker* worker = nullptr;
  manager::Manager* manager = nullptr;
};

// The daemon's configuration, as of its start.
struct AgentSettings {
  std::string state_dir;
  std::string run_dir;
  std::string containers_dir;
  std::string resolv_conf;
  std::string containerd;
  std::string default_containerd;
  bool ip_forward = true;
  size_t max_upstreams = 0;
};

// Routes may copy this. What it refers to outlives every call, and so does the strand's thread.
struct AgentContext {
  AgentSettings settings;
  Strand& strand;
  Clock& clock;
  worker::Containers& containers;
  std::function<RunningParts()> parts;                   // strand only
  std::function<std::vector<HealthWarning>()> warnings;  // strand only
  // Asks a manager for its certificate and its clock, as a join would. It blocks.
  std::function<Result<ManagerProbe>(const HostPort&, const std::stop_token&)> probe_manager;
  // The names of the kernel features that the daemon did not find at its start, optional ones too.
  const std::vector<std::string>& missing_features;
};

void add_host_check_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_standalone_container_route(api::BlockingRoutes& routes);
void add_port_probe_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_path_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_trace_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_workload_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_ingress_trace_routes(api::BlockingRoutes& routes, const AgentContext& node);
void add_metrics_routes(api::BlockingRoutes& routes, const AgentContext& node, FlowRecorder& flows);

}  // namespace shoal::diagnose
