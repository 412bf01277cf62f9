// Worker is the part of the daemon that puts namespaces on overlay networks. It only creates and
// connects the types that do the work, and gives the rest of the daemon one object to call.
//
// The strand owns it, and every callback runs on the strand.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "worker/overlay/overlay_driver.h"
#include "worker/policy/policy_subscriber.h"

namespace shoal::worker {

struct WorkerConfig {
  NodeId self;
  Ip data_path;             // This is the host's VTEP.
  std::optional<Ip> local;  // Overlays bind it instead of `data_path`, which NAT translates to it.
  std::string claims_dir;   // See LanChannel.
};

// A copy of the worker's state, for `status` and the metrics.
struct WorkerSnapshot {
  std::optional<ClusterInfo> cluster;
  std::vector<gossip::MemberInfo> members;
  size_t networks = 0;   // in the catalogue
  size_t endpoints = 0;  // attached on this node
  size_t peers = 0;      // endpoints of other nodes on this node's networks
  size_t releases = 0;   // leases that are pending release
  std::vector<std::string> warnings;
  std::map<std::string, uint64_t> counters;
};

class Worker final {
 public:
  Worker(const WorkerConfig& config, Ports ports);
  ~Worker();

  // Resumes from the stored state. `cluster` and `assignments` come from the assignment cache.
  void start(OverlayRecords state, std::optional<ClusterInfo> cluster, Assignments assignments);
  // Fails the calls in flight with kUnavailable and stops gossip. The kernel stays as it is.
  void stop();
  // See OverlayDriver::leave().
  void leave(std::function<void(Status)> done) { driver_.leave(std::move(done)); }

  AssignmentFeed& assignments() { return context_.assignments; }
  GossipMembership& membership() { return membership_; }
  PeerTracker& peers() { return tracker_; }
  NatSites& sites() { return sites_; }
  LanChannel& lan() { return lan_; }
  KernelSync& kernel() { return kernel_; }
  const PeerLiveness& liveness() const { return liveness_; }
  const Peers& remote_endpoints() const { return peers_; }
  PolicyResolver& policies() const { return *resolver_; }
  const Catalogue& catalogue() const { return context_.catalogue(); }
  const std::optional<ClusterInfo>& cluster() const { return context_.cluster; }

  // The session calls these three. `opened` is when the update's stream was opened.
  void on_session(bool active) { driver_.on_session(active); }
  void on_cluster(ClusterInfo cluster);
  void on_assignments(const Assignments& update, Instant opened) {
    context_.assignments.publish(update, opened);
  }
  void set_lease_trust(LeaseTrust trust) { driver_.set_trust(trust); }
  bool reaches_managers() const { return context_.ports.managers.reachable(); }
  // See PolicySubscriber::watch().
  void watch_policies(std::function<void()> changed) { policies_.watch(std::move(changed)); }

  void attach(AttachRequest request, std::function<void(Result<Attached>)> done) {
    context_.ports.sandboxes.attach(Scope::kOverlay, std::move(request), std::move(done));
  }
  // `endpoint` is a name or an ID, and `network` may be empty if that is unique. Without `force`,
  // the call fails with kUnavailable if no manager answers within OverlayLeases::kManagerTimeout.
  void detach(const std::string& network, const std::string& endpoint, bool force,
              std::function<void(Status)> done) {
    context_.ports.sandboxes.detach(Scope::kOverlay, network, endpoint, force, std::move(done));
  }
  void on_endpoint_gone(const EndpointId& id, const std::string& reason);
  const EndpointTable& endpoint_table() const { return context_.ports.sandboxes.table(); }
  // These two return the attached overlay endpoints of this node.
  std::vector<manager::Endpoint> endpoints() const;
  std::vector<Attachment> attachments() const { return endpoint_table().attached(Scope::kOverlay); }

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
  // See PeerLiveness for these three.
  void set_kept(const NodeId& node, std::optional<WallTime> until) {
    tracker_.on_beacons(node, until);
  }
  std::optional<WallTime> kept_until(const NodeId& node) const;
  const std::set<NodeId>& missing() const { return liveness_.missing(); }
  bool knows_peers() const { return tracker_.knows_peers(); }
  // The path checks call this. Until they do, every node counts as reachable.
  void set_reach(PeerReach reach) {
    services_.set_reach(std::move(reach));
    ++reach_revision_;
    context_.notify_change();
  }
  const PeerReach& reach() const { return services_.reach(); }
  uint64_t reach_revision() const { return reach_revision_; }

  // The rest serves `status`, the metrics and the diagnosis. `drops` counts the packets that
  // encrypted overlays dropped, by reason.
  void on_drops(std::map<std::string, uint64_t> drops) { drops_ = std::move(drops); }
  void on_balance_problems(std::vector<std::string> problems) {
    balance_problems_ = std::move(problems);
  }
  const TunnelPaths& tunnel_paths() const { return sites_.tunnel_paths(); }
  std::optional<NodeId> relay_of(const NodeId& peer) const { return sites_.relay_of(peer); }
  const TunnelPath* tunnel_path_to(const NodeId& peer) const { return sites_.path_to(peer); }
  std::vector<HealthWarning> site_warnings() const { return sites_.warnings(desired_.networks()); }
  std::vector<std::string> floating_notes(const manager::Network& network) const;
  std::vector<FloatingAddress> floating_holders(const NetworkId& network) const;
  std::vector<std::string> warnings() const;
  size_t pending_releases() const { return driver_.pending_releases(); }
  WorkerSnapshot snapshot() const;

 private:
  // Each part refers only to those above it, and reaches later ones through callbacks.
  WorkerContext context_;
  const std::unique_ptr<PolicyResolver> resolver_;
  PeerLiveness liveness_;
  Peers peers_;
  KernelSync kernel_;
  LanChannel lan_;
  Services services_;
  AssignmentCache cache_;
  PolicySubscriber policies_;
  PeerTracker tracker_;
  GossipMembership membership_;
  NatSites sites_;
  DesiredState desired_;
  OverlayDriver driver_;

  std::vector<std::string> balance_problems_;
  std::map<std::string, uint64_t> drops_;
  uint64_t reach_revision_ = 0;
};

}  // namespace shoal::worker
