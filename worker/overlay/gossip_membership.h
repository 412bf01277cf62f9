// GossipMembership keeps this node in the gossip cluster. It starts gossip once the keys are known
// and a new epoch is on disk, retries failures, and maintains the keys, addresses and seeds.
// The strand owns it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "worker/overlay/worker_context.h"

namespace shoal::worker {

class GossipMembership {
 public:
  // There is no backoff, because a node without gossip has no routes to other hosts.
  static constexpr Duration kRetry = std::chrono::seconds(5);
  // The addresses of live members are sampled this often, as seeds for the next process.
  static constexpr Duration kRememberInterval = std::chrono::minutes(1);

  struct Hooks {
    std::function<void(gossip::Gossip&)> started;
    std::function<void()> stopping;
    std::function<void()> allowed_changed;
    std::function<void()> seeds_changed;
  };

  GossipMembership(WorkerContext& context, gossip::Observer& observer, Hooks hooks);

  // Both arguments are what the previous process stored.
  void start(uint64_t epoch, std::vector<HostPort> seeds);
  // Stops gossip without a leave message.
  void stop();
  // Applies WorkerContext::cluster.
  void on_cluster();
  // While gossip is not allowed, this host neither gossips nor opens tunnels, because another host
  // may be using the node's identity. The call may precede start().
  void allow(bool allowed);
  bool allowed() const { return allowed_; }
  // Ports::start_gossip must use the same location from now on.
  void relocate(const gossip::Location& location);
  void set_second_network(std::optional<gossip::SecondNetwork> network);
  void set_site_seeds(std::vector<HostPort> seeds);

  // Returns null while gossip does not run.
  gossip::Gossip* running() const { return gossip_.get(); }
  // Returns the site's seeds, the leader's, and then the remembered ones.
  std::vector<HostPort> seeds() const;
  // Returns the new cluster ports of the live managers that have moved.
  std::vector<HostPort> moved_managers() const;
  // Returns the latest error, or an empty string.
  const std::string& error() const { return error_; }
  void add_counters(std::map<std::string, uint64_t>& out) const;

  // These return when gossip last heard a node, or the manager whose cluster port is `control`.
  std::optional<Instant> heard(const NodeId& node) const;
  std::optional<Instant> heard(const HostPort& control) const;
  // See gossip::Gossip for these four. They do nothing while gossip does not run.
  void ping(const std::vector<NodeId>& nodes);
  void check_address(const NodeId& node, const HostPort& address);
  std::optional<Instant> answered_at(const NodeId& node, const HostPort& address) const;
  uint64_t probes_received() const;
  // Unlike gossip, it also delivers a note to this node itself.
  void send_note(const NodeId& to, Bytes body, bool every_route);

 private:
  void begin_epoch();
  void try_start();
  void apply_second_network();
  void remember_later();

  WorkerContext& context_;
  gossip::Observer& observer_;
  const Hooks hooks_;
  const std::unique_ptr<Timer> retry_timer_;
  const std::unique_ptr<Timer> remember_timer_;
  std::unique_ptr<gossip::Gossip> gossip_;
  bool allowed_ = true;
  uint64_t epoch_ = 0;
  bool epoch_written_ = false;  // A failed write counts too.
  std::optional<gossip::SecondNetwork> second_network_;
  std::vector<HostPort> site_seeds_;
  std::vector<HostPort> remembered_;
  std::string error_;
};

}  // namespace shoal::worker
