// What Manager::metrics() returns: a copy of the numbers that a manager exports.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "model/objects.h"
#include "model/services.h"

namespace shoal::manager {

struct ClusterMetrics {
  struct Subnet {
    std::string network;
    SubnetUsage usage;
  };
  // Jobs are not listed, because their tasks are meant to exit.
  struct Replicas {
    std::string service;
    uint32_t desired = 0;
    uint32_t running = 0;
  };

  size_t reachable_voters = 0;
  size_t sessions = 0;
  std::map<NodeState, size_t> nodes;
  std::map<TaskState, size_t> tasks;
  std::vector<Subnet> subnets;
  std::vector<Replicas> services;
};

struct ManagerMetrics {
  bool has_leader = false;
  uint64_t leader_changes = 0;
  uint64_t term = 0;
  double election_timeout_seconds = 0;
  uint64_t commit_index = 0;
  uint64_t applied_index = 0;
  size_t voters = 0;
  std::optional<ClusterMetrics> cluster;  // Only the leader has these.
};

}  // namespace shoal::manager
