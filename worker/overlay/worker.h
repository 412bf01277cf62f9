// Worker: the part of the daemon that every node has. It puts namespaces on overlays and keeps them
// there: leases from the managers, interfaces by the data plane, names by DNS, peers by gossip.
//
// Worker is the overlay driver of the attach state machine (worker/sandbox/sandboxes.h).
//
// Invariants
//   - what the managers assign and this host does not know is given back; what this host has and a
//     complete assignment (of a session opened later than the lease) does not name is removed here.
//   - a task's endpoint has its lease from the managers, made and released with the task. This host
//     takes it when the task's container attaches, and never asks for it or gives it back.
//   - the managers hear that services are followed only when the cache has them too: the next
//     process starts from it, and must not lead to a task that was stopped on this one's word.
//   - nothing the managers' or other nodes' absence causes touches what is attached.
//
// Thread rule: the strand owns it; every callback comes on the strand.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/types/backoff.h"
#include "base/types/health_warning.h"
#include "worker/overlay/lan/lan_channel.h"
#include "worker/overlay/leases.h"
#include "worker/overlay/peers.h"
#include "worker/overlay/ports.h"
#include "worker/sandbox/sandboxes.h"
#include "worker/service/balance/in_place.h"
#include "worker/service/services.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

class PolicyResolver;

struct WorkerConfig {
  NodeId self;
  Ip data_path;             // this host's VTEP
  std::optional<Ip> local;  // Overlays bind it instead of `data_path`, which NAT translates to it.
  std::string claims_dir;   // See LanChannel.
};

// For status; a copy.
struct WorkerSnapshot {
  std::optional<ClusterInfo> cluster;
  std::vector<gossip::MemberInfo> members;
  size_t networks = 0;   // in the catalogue
  size_t endpoints = 0;  // attached here
  size_t peers = 0;      // endpoints of other nodes on the networks of this one
  size_t releases = 0;   // leases still to be given back
  std::vector<std::string> warnings;
  std::map<std::string, uint64_t> counters;
};

class Worker final : private gossip::Observer, private NetworkDriver {
 public:
  // After a start the kernel holds what an earlier process left; peers come back by gossip. What is
  // not known by then is removed, once another node is heard at all: gossip needs a few rounds, and
  // a left-over entry harms nobody. A node that was failed and is back has as long to announce what
  // it still has.
  static constexpr Duration kAdoptGrace = std::chrono::seconds(10);
  static constexpr Duration kGossipRetry = std::chrono::seconds(5);
  static constexpr Duration kMaxGossipRetry = std::chrono::seconds(20);
  // How often the peers to remember are looked at; they are written when they changed.
  static constexpr Duration kRememberInterval = std::chrono::minutes(1);
  // The cache of what managers say is written this long after a change: bursts cost one write. What
  // an attached endpoint cannot do without is written before its attach is answered.
  static constexpr Duration kCacheDelay = std::chrono::milliseconds(500);
  static constexpr size_t kCachedPerDelay = 100;  // objects; twice as many wait twice as long

  Worker(WorkerConfig config, Ports ports);
  ~Worker() override;

  // Goes on from what is on disk. `cluster` and `assignments` are what managers said last.
  void start(OverlayRecords state, std::optional<ClusterInfo> cluster, Assignments assignments);
  // Answers what is in flight with kUnavailable and stops gossip. The kernel stays as it is.
  void stop();

  void attach(AttachRequest request, std::function<void(Result<Attached>)> done) {
    ports_.sandboxes.attach(Scope::kOverlay, std::move(request), std::move(done));
  }
  // `endpoint`: name or id, of this node. `network` may be empty when that is unique. kNotFound;
  // without `force` kUnavailable when no manager answers within OverlayLeases::kManagerTimeout.
  void detach(const std::string& network, const std::string& endpoint, bool force,
              std::function<void(Status)> done) {
    ports_.sandboxes.detach(Scope::kOverlay, network, endpoint, force, std::move(done));
  }
  // Takes everything down, says good-bye, removes all of ours from the kernel. Leases are given
  // back while managers answer; else the managers do it when they remove the node.
  void leave(std::function<void(Status)> done);

  // From the session.
  void on_session(bool active) {
    if (active) leases_.on_session();
  }
  void on_cluster(ClusterInfo cluster);
  // `opened`: when the stream that brought it was opened.
  void on_assignments(const Assignments& assignments, Instant opened);
  // From the data plane.
  void on_endpoint_gone(const EndpointId& id, const std::string& reason) {
    ports_.sandboxes.on_namespace_gone(id, reason);
  }
  void on_kernel_problems(std::vector<std::string> problems) {
    kernel_problems_ = std::move(problems);
  }
  void on_groups(const NetworkId& network, const GroupSet& groups) {
    lan_.on_groups(network, groups);
  }
  void on_sightings(const std::vector<Sighting>& sightings) { lan_.on_sightings(sightings); }
  // Published ports of services are as the managers said up to this round.
  void on_published_ports_follow(uint64_t round);
  // For the sake of encrypted overlays, by reason.
  void on_drops(std::map<std::string, uint64_t> drops) { drops_ = std::move(drops); }
  void on_tunnel_paths(TunnelPaths paths) { tunnel_paths_ = std::move(paths); }
  // From what leads to services.
  void on_balance_problems(std::vector<std::string> problems) {
    balance_problems_ = std::move(problems);
  }

  // When gossip heard a node last: one of these, or the manager at `control`. This node is heard
  // now.
  std::optional<Instant> heard(const NodeId& node) const;
  std::optional<Instant> heard(const HostPort& control) const;
  // The node's daemon is down, but its data plane sends beacons and holds its tables until then.
  // The node's names and backends stay in use meanwhile. Without a time, the beacons have ended.
  void set_kept(const NodeId& node, std::optional<WallTime> until);
  std::optional<WallTime> kept_until(const NodeId& node) const;
  // Makes gossip hear those that live.
  void ping(const std::vector<NodeId>& nodes);
  // See gossip::Gossip::send_note().
  void send_note(const NodeId& to, Bytes body, bool every_route);
  // While it is not allowed, this host neither gossips nor opens tunnels in its node's name. Gossip
  // stops without a good-bye, because another host may be using the name. May precede start().
  void allow_gossip(bool allowed);

  // Announces this host's endpoints at `advertised`, and binds the overlays to `local`. Returns
  // whether `advertised` is new.
  bool set_data_path(const Ip& advertised, const Ip& local);
  // Ports::start_gossip must use the same location from now on.
  void relocate_gossip(const gossip::Location& location);
  // See gossip::Gossip::probes_received().
  uint64_t probes_received() const;
  // See gossip::Gossip::check_address().
  void check_address(const NodeId& node, const HostPort& address);
  std::optional<Instant> answered_at(const NodeId& node, const HostPort& address) const;
  // How the tunnel reached its peers in the data plane's last periodic pass.
  const TunnelPaths& tunnel_paths() const { return tunnel_paths_; }
  // Returns nothing unless the path to `peer` is relayed.
  std::optional<NodeId> relay_of(const NodeId& peer) const;
  // Returns the warnings about nodes behind NAT and the networks that do not reach them.
  std::vector<HealthWarning> site_warnings() const;
  // Returns the cluster ports of the managers that gossip finds at another address than the leader
  // last reported.
  std::vector<HostPort> moved_managers() const;

  bool reaches_managers() const { return ports_.managers.reachable(); }
  const Catalogue& catalogue() const { return catalogue_; }
  // See worker/policy/policy_resolver.h.
  PolicyResolver& policies() const { return *policies_; }
  // Calls `changed` when PolicyResolver::follow() reports a change, before any task of that update
  // starts. It must stay valid until stop().
  void watch_policies(std::function<void()> changed) {
    policy_watchers_.push_back(std::move(changed));
  }
  const std::optional<ClusterInfo>& cluster() const { return cluster_; }
  // Attached endpoints of this node.
  std::vector<manager::Endpoint> endpoints() const;
  std::vector<Attachment> attachments() const {
    return ports_.sandboxes.table().attached(Scope::kOverlay);
  }
  const EndpointTable& endpoint_table() const { return ports_.sandboxes.table(); }
  const Peers& remote_endpoints() const { return peers_; }
  // Nodes that gossip misses, except those that are kept.
  const std::set<NodeId>& missing() const { return services_.missing(); }
  // Whether gossip misses the node's daemon, even if the node is kept.
  bool misses_daemon(const NodeId& node) const {
    return missing().contains(node) || peers_.is_failed(node);
  }
  // What others have not told by now is not there any more.
  bool knows_peers() const { return adopted_; }
  // Endpoints of other nodes on that network.
  std::vector<EndpointRecord> peers(const NetworkId& network) const {
    return peers_.records(network);
  }
  // One sentence for each reserved address of an overlay, which names its holder.
  std::vector<std::string> floating_notes(const manager::Network& network) const;
  std::vector<FloatingAddress> floating_holders(const NetworkId& network) const {
    const std::vector<FloatingAddress>* const holders = lan_.holders(network);
    return holders != nullptr ? *holders : std::vector<FloatingAddress>();
  }
  // These two are also part of snapshot().
  std::vector<std::string> warnings() const;
  size_t pending_releases() const { return leases_.pending_releases(); }
  WorkerSnapshot snapshot() const;

 private:
  // gossip::Observer
  void on_entry(const NetworkId& network, const std::string& key, const NodeId& owner,
                const Bytes& value) override;
  void on_entry_removed(const NetworkId& network, const std::string& key,
                        const NodeId& owner) override;
  void on_member(const gossip::MemberInfo& member) override;
  void on_note(const NodeId& from, const Bytes& body) override;
  void on_marked_datagram(ByteView datagram) override;

  // Tells Peers which tasks of a kept node are still backends (worker_heard.cc).
  void review_kept(const NodeId& node);

  void doubt(const NodeId& node);
  void doubt_if_moved(const gossip::MemberInfo& member);

  // NetworkDriver (overlay_driver.cc).
  Result<NetworkId> resolve(const std::string& network) const override;
  const manager::Network* network(const NetworkId& id) const override;
  NameLimits name_limits(const NetworkId& id) const override;
  void check_namespace(const AttachRequest& request, const std::string& ifname,
                       Done<NamespaceRef> done) override;
  Result<NetworkId> validate(AttachRequest& request) const override;
  void allocate(AllocateRequest request, Done<manager::Endpoint> done) override;
  void rename(const manager::Endpoint& endpoint, const std::string& name,
              const Done<void>& done) override {
    leases_.rename(endpoint.id, name, done);
  }
  void when_releasable(const Done<void>& done) override { leases_.when_reachable(done); }
  void release(const manager::Endpoint& endpoint, bool awaited,
               std::function<void()> done) override;
  void join(const Attachment& record, const Done<void>& done) override;
  void update(const NamespaceRef& space) override;
  void plumb(const Attachment& record, Done<PlumbedInterface> done) override;
  void settle(const NamespaceRef& space, const std::function<void()>& done) override;
  void announce(const Attachment& record, std::function<void()> done) override;
  void unplumb(const Attachment& record, std::function<void()> done) override;

  const EndpointTable::Endpoints& locals() const {
    return ports_.sandboxes.table().all(Scope::kOverlay);
  }
  // Waits until the namespace's default route and its service VIPs are up to date.
  void when_routed(const NamespaceRef& space, std::function<void(Status)> done);
  void remove_unassigned(const EndpointId& id);
  // Which of this host's endpoints are tasks': their records do not say it.
  void note_tasks();

  // Desired state and what follows from it (worker.cc).
  void update_desired_endpoints();
  void update_desired_networks();
  WorkerState desired();
  void kernel_dirty();
  void adopt_later();
  // Calls that are queued on the strand together share one state and one pass.
  void refresh_kernel(std::function<void(const PassResult&)> done);
  void send_state();
  void sync_all_sandboxes();
  void follow_services(const Assignments& news);
  void follow_policies(const Assignments& update);
  // Publishes the endpoint in the local DNS records and through gossip.
  void advertise(const Attachment& attachment);
  std::optional<std::set<Ip>> addresses_on(const NetworkId& network) const;
  bool network_in_use(const NetworkId& network) const;
  std::string network_name(const NetworkId& network) const;
  void begin_epoch();
  void start_gossip();

  // Nodes behind NAT (worker_sites.cc).
  void follow_sites();
  void set_second_network();
  // Returns the address that this node's endpoint records name on a network.
  Ip vtep_on(const NetworkId& id) const;
  bool keeps_tunnel() const;

  // What outlives this process (worker_disk.cc).
  void cache_soon();
  void cache_now();
  // `done` when the cache has what the catalogue has now. Calls during a write share the next one.
  void when_cached(std::function<void()> done);
  void remember();
  // The managers' and those that are remembered, for a node that is alone.
  std::vector<HostPort> seeds() const;

  // A callback that does nothing once the worker is gone.
  template <typename F>
  auto guarded(F callback) {
    return [alive = std::weak_ptr<int>(alive_), callback = std::move(callback)](auto&&... args) {
      if (!alive.expired()) callback(std::forward<decltype(args)>(args)...);
    };
  }

  WorkerConfig config_;
  Ports ports_;
  std::shared_ptr<int> alive_ = std::make_shared<int>(0);
  bool stopping_ = false;

  Catalogue catalogue_;
  const std::unique_ptr<PolicyResolver> policies_;
  std::vector<std::function<void()>> policy_watchers_;
  std::optional<ClusterInfo> cluster_;
  uint64_t epoch_ = 0;
  bool epoch_written_ = false;                         // or refused: the disk has answered
  std::set<NetworkId> uncached_networks_;              // told since the cache was written
  size_t cache_writes_ = 0;                            // under way
  std::vector<std::function<void()>> awaiting_cache_;  // the next write

  OverlayLeases leases_;
  Peers peers_;
  std::map<NodeId, WallTime> kept_;
  LanChannel lan_;
  // The local endpoints, their networks and the tunnel hosts. desired() adds the rest to a copy.
  WorkerState desired_;
  std::map<NetworkId, size_t> endpoints_on_;  // in desired_
  bool desired_networks_stale_ = true;        // The catalogue or the keys above have changed.
  uint64_t states_sent_ = 0;                  // to the data plane
  Services services_;
  InPlace in_place_;
  std::map<uint64_t, std::function<void()>> ports_awaited_;  // by round
  std::unique_ptr<gossip::Gossip> gossip_;
  bool gossip_allowed_ = true;
  std::string gossip_error_;
  Site site_;
  std::optional<gossip::SecondNetwork> second_network_;
  TunnelPaths tunnel_paths_;

  bool adopted_ = false;     // kAdoptGrace is over
  bool ways_known_ = false;  // of every attached network: whether it is internal
  bool kernel_dirty_ = false;
  std::vector<std::function<void(const PassResult&)>> awaiting_pass_;  // for the next state
  bool cache_pending_ = false;
  bool cache_failed_ = false;  // The last write failed, so the next attach or assignment retries.
  std::vector<std::string> kernel_problems_;
  std::vector<std::string> balance_problems_;
  std::map<std::string, uint64_t> drops_;
  uint64_t orphans_ = 0;
  uint64_t bad_records_ = 0;
  std::unique_ptr<Timer> adopt_timer_;
  std::unique_ptr<Timer> return_timer_;
  std::unique_ptr<Timer> gossip_timer_;
  Backoff gossip_backoff_{kGossipRetry, kMaxGossipRetry};
  std::unique_ptr<Timer> cache_timer_;
  std::vector<HostPort> remembered_;  // where live members were seen last
  std::unique_ptr<Timer> remember_timer_;
};

}  // namespace shoal::worker
