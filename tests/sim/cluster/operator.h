// Operator is the user of a simulated cluster. It builds its commands with the functions behind the
// managers' API, and gives them to the leader directly.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>

#include "manager/control/commands.h"
#include "tests/sim/cluster/cluster.h"

namespace shoal::cluster_sim {

// A run could not reach the situation that it is about.
struct SetUpFailed : std::runtime_error {
  using std::runtime_error::runtime_error;
};

inline void require(bool holds, const std::string& what) {
  if (!holds) throw SetUpFailed(what);
}

class Operator {
 public:
  // It holds the answer once there is one. An unanswered request is repeated until its deadline.
  using Outcome = std::shared_ptr<std::optional<Status>>;
  using Edit = std::function<void(manager::ServiceSpec&)>;

  static constexpr Duration kDeadline = 12s;

  explicit Operator(Cluster& cluster) : cluster_(cluster) {}

  // Runs `init` and `join` on the hosts, and creates the network "net" and the ingress network.
  void form_cluster();
  // Returns a service on "net" with a published port.
  manager::ServiceSpec web_service(const std::string& name, uint16_t port, uint32_t replicas) const;

  Outcome create(const manager::ServiceSpec& spec);
  Outcome update(const std::string& service, const std::string& what, const Edit& edit);
  Outcome scale(const std::string& service, uint32_t replicas);
  Outcome remove(const std::string& service);
  Outcome set_availability(HostIndex host, manager::Availability availability);
  // The default subnet is too small for a task on each host of a large cluster.
  Outcome create_network(const std::string& name, std::optional<Prefix> subnet = {});

  // Runs the world until the request has ended.
  Status wait(const Outcome& outcome);
  // The same, but throws SetUpFailed unless the request succeeded.
  void must(const Outcome& outcome);

 private:
  using Build = std::function<Result<manager::Command>(
      const manager::Store&, const manager::control::Request&, manager::control::Draw)>;

  Outcome submit(const std::string& what, const Build& build);
  void attempt(const Outcome& outcome, const manager::control::Request& request,
               const Build& build);
  void join(HostIndex first, HostIndex end);
  void join_manager(HostIndex host);

  Cluster& cluster_;
  NetworkId network_;
};

}  // namespace shoal::cluster_sim
