// FloatingIpChecks gathers what this host knows about its ability to serve the floating IPs
// (worker/service/floating_ip/obstacles.h), and logs each obstacle.
//
// Thread rule: the strand.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "worker/service/floating_ip/obstacles.h"
#include "worker/service/floating_ip/status.h"

namespace shoal::worker {
class FirewallWatch;
}

namespace shoal::worker::dataplane {

class FloatingIpChecks {
 public:
  explicit FloatingIpChecks(const NodeId& self);
  ~FloatingIpChecks();
  FloatingIpChecks(const FloatingIpChecks&) = delete;
  FloatingIpChecks& operator=(const FloatingIpChecks&) = delete;

  // This call adds the state of IP forwarding and of the firewall to `mesh`.
  const FloatingIpObstacles& run(const std::vector<const ServiceView*>& services,
                                 const std::vector<FloatingIpStatus>& statuses, MeshCondition mesh,
                                 const std::set<NodeId>& missing, const PeerReach& reach,
                                 Instant now);

 private:
  using Interfaces = std::map<Ip, std::string>;

  std::set<PublishedFlow> ask_firewall(const std::vector<const ServiceView*>& services,
                                       const Interfaces& interfaces);
  void log_changes(const std::vector<const ServiceView*>& services,
                   const FloatingIpObstacles& after) const;

  const NodeId self_;
  std::shared_ptr<FirewallWatch> firewall_;  // It is null if the host's namespace cannot be opened.
  ObstacleDamper damper_;
  FloatingIpObstacles obstacles_;
};

}  // namespace shoal::worker::dataplane
