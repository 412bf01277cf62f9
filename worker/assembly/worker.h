// Worker is the part of the daemon that puts namespaces on overlay networks. It only creates and
// connects the types that do the work, which the rest of the daemon calls directly.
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

#include "worker/assembly/policy_subscriber.h"
#include "worker/overlay/overlay_driver.h"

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
  void on_cluster(ClusterInfo cluster);
  void on_endpoint_gone(const EndpointId& id, const std::string& reason);

  const Catalogue& catalogue() const { return context_.catalogue(); }
  const std::optional<ClusterInfo>& cluster() const { return context_.cluster; }
  AssignmentFeed& assignments() { return context_.assignments; }
  Sandboxes& sandboxes() const { return context_.ports.sandboxes; }
  PolicyResolver& policies() const { return *resolver_; }
  PolicySubscriber& policy_subscriber() { return policies_; }
  KernelSync& kernel() { return kernel_; }
  AssignmentCache& cache() { return cache_; }
  GossipMembership& membership() { return membership_; }
  const GossipMembership& membership() const { return membership_; }
  PeerTracker& peers() { return tracker_; }
  const PeerTracker& peers() const { return tracker_; }
  NatSites& sites() { return sites_; }
  const NatSites& sites() const { return sites_; }
  LanChannel& lan() { return lan_; }
  const LanChannel& lan() const { return lan_; }
  Services& services() { return services_; }
  const Services& services() const { return services_; }
  OverlayDriver& driver() { return driver_; }
  const OverlayDriver& driver() const { return driver_; }

  // The rest serves `status`, the metrics and the diagnosis.
  std::vector<HealthWarning> site_warnings() const { return sites_.warnings(desired_.networks()); }
  std::vector<std::string> warnings() const;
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
};

}  // namespace shoal::worker
