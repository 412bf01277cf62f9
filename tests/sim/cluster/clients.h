// Simulated clients send requests to services. A request follows the tables that the daemons have
// programmed, and succeeds if it reaches a serving container and the reply has a return route.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/cluster.h"

namespace shoal::cluster_sim {

// It is valid until the world runs on.
struct Client {
  HostIndex host = 0;
  NetworkId network;
  std::optional<Ip> address;
  const worker::NamespaceRef* space = nullptr;  // null for a client of the host's published ports
};

enum class Way : uint8_t {
  kMesh,
  kVirtualIp,   // The client gets it from DNS.
  kRoundRobin,  // The service's name has the addresses of its tasks.
  kTaskList,    // tasks.SERVICE
};

enum class Delivery : uint8_t {
  kAnswered,
  kNoAddress,
  kNoRoute,
  kNoKey,
  kWrongTransport,
  kUnreachable,
  kRefused,
  kNoReturnRoute
};

std::string describe(Way way);
std::string describe(Delivery delivery);

Client client_outside(Cluster& cluster, HostIndex host);
// Returns one endpoint of the host on each overlay. The endpoints take turns, a minute each. The
// host's daemon must run.
std::vector<Client> clients_inside(Cluster& cluster, HostIndex host);
std::vector<Way> ways_to(const manager::Service& service, const Client& client);
// Returns every address at which such a request may end up.
std::vector<Ip> destinations(Cluster& cluster, const Client& client,
                             const manager::Service& service, Way way);
// It has no side effect.
Delivery deliver(Cluster& cluster, const Client& client, const Ip& address);
// Returns the interface that receives what a host sends to an address, or null, and that
// interface's host. It follows the host's tables, and ignores the faults of the network.
std::pair<HostIndex, const worker::LocalEndpoint*> receiver_of(Cluster& cluster, HostIndex host,
                                                               const NetworkId& network,
                                                               const Ip& address);
// A client without an answer sends more packets, which its host can notice.
void retry(Cluster& cluster, const Client& client, Delivery delivery);
// Whether the tunnel of `own` has the right key for `peer`.
bool has_key(const Machine& own, const Machine& peer);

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
