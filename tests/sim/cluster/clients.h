// Simulated clients send requests to published ports. A request follows the kernel tables that the
// daemons have programmed, and succeeds if it reaches a serving container and the reply finds back.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster/cluster.h"

namespace shoal::cluster_sim {

// Returns an empty string if one request to that host's port succeeds, and otherwise the reason.
std::string send_request(Cluster& cluster, HostIndex host, uint16_t port);
// The same for a request that the host's load balancer has given to that backend.
std::string send_request_to(Cluster& cluster, HostIndex host, const Ip& backend);

// Sends ten requests a second for the rest of the run.
class Load {
 public:
  Load(Cluster& cluster, HostIndex host, uint16_t port);

  size_t sent() const { return log_->sent; }
  size_t failed_since(Instant since) const;

 private:
  struct Log {
    size_t sent = 0;
    std::vector<Instant> failures;
  };

  std::shared_ptr<Log> log_ = std::make_shared<Log>();
};

}  // namespace shoal::cluster_sim
