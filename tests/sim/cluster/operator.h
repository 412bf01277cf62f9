// Operator is the user of a simulated cluster. It calls the production API of the leader, or of a
// worker, directly. Requests return immediately, and may be made in any state of the cluster.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "manager/control/commands.h"
#include "tests/sim/cluster/cluster.h"

namespace shoal::control {
class UpdateServiceRequest;
}

namespace shoal::cluster_sim {

// A run could not reach the situation that it is about.
struct SetUpFailed : std::runtime_error {
  using std::runtime_error::runtime_error;
};

inline void require(bool holds, const std::string& what) {
  if (!holds) throw SetUpFailed(what);
}

// Adds a writable mount. `type` is "bind" or "volume", and a volume without a source is anonymous.
void add_mount(manager::ServiceSpec& spec, const std::string& type, const std::string& source);

class Operator {
 public:
  // It holds the answer once there is one. An unanswered request is repeated until its deadline.
  using Outcome = std::shared_ptr<std::optional<Status>>;
  using Done = manager::StatusDone;
  using Edit = std::function<void(manager::ServiceSpec&)>;

  struct Record {
    std::string what;
    Instant asked;
    std::optional<Instant> ended;
    Outcome outcome;  // After kDeadlineExceeded, the request may still take effect.
  };

  static constexpr Duration kDeadline = 12s;

  explicit Operator(Cluster& cluster) : cluster_(cluster) {}

  // Runs `init` and `join` on all but the spare hosts, and creates the attachable network "net" and
  // the ingress network. It runs the world, and throws SetUpFailed.
  void form_cluster();
  // Returns a service on "net" with a published port.
  manager::ServiceSpec web_service(const std::string& name, uint16_t port, uint32_t replicas) const;

  Outcome create(const manager::ServiceSpec& spec);
  Outcome update(const std::string& service, const std::string& what, const Edit& edit);
  Outcome scale(const std::string& service, uint32_t replicas);
  // A new scale or a forced update starts the service again.
  Outcome stop(const std::string& service);
  // Runs `shoal service use-copy` for the first slot.
  Outcome use_copy(const std::string& service, HostIndex host);
  Outcome roll_back(const std::string& service);
  Outcome remove(const std::string& service);
  Outcome set_availability(HostIndex host, manager::Availability availability);
  // Returns the addresses that the operator gives to `join`.
  std::vector<HostPort> managers() const;
  Outcome join(HostIndex host, manager::Role role = manager::Role::kWorker);
  Outcome back_up(std::function<void(node::membership::Snapshot)> keep);
  // Runs `shoal raft yield`.
  Outcome yield(HostIndex host);
  Outcome set_role(HostIndex host, manager::Role role);
  Outcome remove_node(HostIndex host, bool force = true);
  Outcome remove_node(const NodeId& node, bool force = true);
  // It is attachable. The default subnet is too small for a task on each host of a large cluster.
  Outcome create_network(const std::string& name, std::optional<Prefix> subnet = {},
                         bool encrypted = false);
  // Attaches a new standalone namespace. They are named guest-1, guest-2 and so on.
  Outcome attach(HostIndex host, const std::string& network = "net");
  // Detaches the host's oldest standalone namespace.
  Outcome detach(HostIndex host, bool force = false);
  // Has the managers release the endpoint of a node that is down.
  Outcome disconnect_by_force(const std::string& network, const std::string& endpoint);
  Outcome remove_network(const std::string& name);
  // These two run `ask` in a job of the host's daemon.
  Outcome ask_daemon(HostIndex host, const std::string& what,
                     const std::function<void(Daemon&, const Done&)>& ask);
  Outcome ask_worker(HostIndex host, const std::string& what,
                     const std::function<void(WorkerDaemon&, const Done&)>& ask);
  static Outcome ended_with(Status status) {
    return std::make_shared<std::optional<Status>>(std::move(status));
  }

  // Returns every request so far, the oldest first.
  const std::deque<Record>& records() const { return records_; }

  // Runs the world until the request has ended.
  Status wait(const Outcome& outcome);
  // The same, but throws SetUpFailed unless the request succeeded.
  void must(const Outcome& outcome);

 private:
  // It is one attempt at a request, and runs on the leader's strand.
  using Attempt =
      std::function<void(manager::Assembly&, const manager::control::Request&, const Done&)>;
  using Complete = std::function<void(manager::ServiceSpec, shoal::control::UpdateServiceRequest&)>;
  struct Standalone {
    std::string network;
    std::string name;
  };

  // Records a request, and returns the function that ends it. Only its first call counts.
  Done begin(const std::string& what);
  Outcome ask_leader(const std::string& what, const Attempt& attempt);
  // `complete` builds the request from the service's stored spec.
  Outcome change(const std::string& service, const std::string& what, const Complete& complete);
  void try_leader(const Outcome& outcome, const manager::control::Request& request,
                  const Attempt& attempt, const Done& done);
  void init();
  void join_all(HostIndex first, HostIndex end);

  Cluster& cluster_;
  NetworkId network_;
  std::deque<Record> records_;
  std::map<HostIndex, std::deque<Standalone>> standalone_;  // These may be attached.
  uint64_t namespaces_ = 0;
  Lifetime lifetime_;  // The daemons answer their last requests when the cluster is destroyed.
};

}  // namespace shoal::cluster_sim
