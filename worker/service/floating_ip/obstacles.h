// Finds out why a node that is in the routing mesh could not serve a service at a floating IP, and
// delays that knowledge so that the address does not flap. Pure.
#pragma once

#include <map>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "worker/kernel/published_flow.h"
#include "worker/service/ingress/mesh_faults.h"
#include "worker/service/peer_reach.h"

namespace shoal::worker {

// What the node knows about its own part of the routing mesh.
struct MeshCondition {
  NetworkId network{};
  MeshFaults faults{};
  std::set<Ip> unforwarded{};            // The kernel forwards no packets to these floating IPs.
  std::set<PublishedFlow> firewalled{};  // Another firewall on the host drops these.
};

struct FloatingIpObstacle {
  std::string_view reason;  // It is a literal.
  bool all_ports = true;

  friend bool operator==(const FloatingIpObstacle&, const FloatingIpObstacle&) = default;
};

// The keys are a floating IP and one of its services.
using FloatingIpObstacles = std::map<std::pair<Ip, ServiceId>, FloatingIpObstacle>;

// Returns the ports of the service that listen on the address.
std::vector<PublishedFlow> flows_at(const Ip& address, const ServiceView& service);

// A service without a live backend has no obstacle, because it does not count for any node.
FloatingIpObstacles find_obstacles(const std::vector<const ServiceView*>& services,
                                   const MeshCondition& mesh, const std::set<NodeId>& missing,
                                   const PeerReach& reach);

// Both delays favor the holder, so an address moves only for a lasting difference between nodes.
class ObstacleDamper {
 public:
  // A holder reports an obstacle this late. A fault may affect all nodes, and an idle node notices
  // a broken path up to six seconds later than a busy holder. The election waits for three of them.
  static constexpr Duration kHolderGrace = std::chrono::seconds(4);
  // Any other node reports the end of an obstacle this late.
  static constexpr Duration kStandbyRecovery = std::chrono::seconds(5);

  // `held` are the addresses that this node holds. Returns the obstacles that the election may see.
  FloatingIpObstacles update(const FloatingIpObstacles& found, const std::set<Ip>& held,
                             Instant now);

 private:
  struct Entry {
    FloatingIpObstacle obstacle{};
    Instant first_seen{};
    Instant last_seen{};
    bool reported = false;
  };

  std::map<FloatingIpObstacles::key_type, Entry> entries_;
};

}  // namespace shoal::worker
