// NodeFacts is a copy of everything that a scrape needs from the strand. The metrics are computed
// from it on another thread.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "diagnose/observe/dropped_frames.h"
#include "gossip/swim/member.h"
#include "manager/manager_metrics.h"
#include "worker/dns/server/dns_server.h"
#include "worker/types/path_status.h"
#include "worker/types/state.h"

namespace shoal::diagnose {
struct AgentContext;
}
#include "worker/types/tunnel_path.h"

namespace shoal::diagnose::metrics {

struct SiteFacts {
  bool behind_nat = false;
  worker::TunnelPaths tunnels;
  std::map<NodeId, std::string> hostnames;
};

struct WorkerFacts {
  bool has_session = false;
  std::vector<gossip::MemberInfo> members;
  std::map<std::string, uint64_t> counters;  // those of `shoal status`
  worker::PathSnapshot paths;
  SiteFacts site{};
  std::map<std::string, bool> floating_ips{};  // true: this node holds the address
};

// A workload's network namespace.
struct SandboxFacts {
  struct Interface {
    std::string endpoint_id;
    std::string ifname;
    std::string network;
    WallTime created_at;
  };
  worker::NamespaceRef netns;
  std::string service;  // empty if the workload is not a task
  std::vector<Interface> interfaces;
};

struct NodeFacts {
  std::string hostname;
  std::string role = "none";
  std::string cluster_id;
  std::string certificate;  // PEM
  std::vector<HealthWarning> warnings;
  worker::dns::DnsCounters dns;
  DroppedFrames dropped_frames;
  std::optional<WorkerFacts> worker;
  std::optional<manager::ManagerMetrics> manager;
  std::map<std::string, SandboxFacts> sandboxes;  // by space_key()
  std::set<std::string> networks;
  std::set<std::string> services;
};

// Runs on the strand.
NodeFacts gather_facts(const AgentContext& node, const worker::GuardDrops& drops);

}  // namespace shoal::diagnose::metrics
