// Derives a node's candidacy for each floating IP from the services. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "model/session_messages.h"
#include "worker/service/floating_ip/election.h"
#include "worker/service/floating_ip/obstacles.h"

namespace shoal::worker {

struct FloatingIpWish {
  FloatingIpCandidacy candidacy;
  std::vector<std::string> services;
};

// These facts do not depend on the service.
struct FloatingIpNode {
  NodeId self;
  FloatingIpCandidacy::Will will = FloatingIpCandidacy::Will::kListen;
  bool has_session = false;
  bool has_mesh = false;         // The node has its endpoint on the ingress network.
  size_t nodes = 0;              // in the cluster
  std::set<Ip> stale_holders{};  // See StaleHolders.
};

// `missing` are the nodes that gossip does not reach.
std::map<Ip, FloatingIpWish> floating_ip_wishes(
    const std::vector<const manager::ServiceView*>& services, const FloatingIpNode& node,
    const std::set<NodeId>& missing, const FloatingIpObstacles& obstacles = {});

}  // namespace shoal::worker
