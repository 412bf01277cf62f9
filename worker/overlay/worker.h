// Worker: the part of the daemon that every node has. It puts namespaces on overlays and keeps them
// there: leases from the managers, interfaces by the data plane, names by DNS, peers by gossip.
//
// An attach is: check the namespace - write the intent down - lease - DNS in the namespace - kernel
// pass - write the attachment down - announce by gossip - answer. What fails undoes what went
// before, the lease too. A detach is the reverse. Both are serialised per namespace. Meanwhile the
// namespace gets its way out (WaysOut), or loses it. An attach whose name is still that of an
// endpoint of this host that is over waits till it is free: who starts again has its name.
//
// Invariants
//   - a lease is asked for only when its endpoint id is on disk; an id leaves the disk only when
//     its lease is held by an attachment or a manager said that it is gone. So no crash leaks one.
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

#include "base/runtime/serial.h"
#include "worker/overlay/peers.h"
#include "worker/overlay/ports.h"
#include "worker/sandbox/attach_request.h"
#include "worker/sandbox/sandboxes.h"
#include "worker/service/balance/in_place.h"
#include "worker/service/services.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

struct WorkerConfig {
  NodeId self;
  Ip data_path;  // this host's VTEP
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

class Worker final : private gossip::Observer {
 public:
  // After a start the kernel holds what an earlier process left; peers come back by gossip. What is
  // not known by then is removed, once another node is heard at all: gossip needs a few rounds, and
  // a left-over entry harms nobody. A node that was failed and is back has as long to announce what
  // it still has.
  static constexpr Duration kAdoptGrace = std::chrono::seconds(10);
  // Leases to give back are tried again this often.
  static constexpr Duration kReleaseRetry = std::chrono::seconds(2);
  static constexpr Duration kGossipRetry = std::chrono::seconds(5);
  // How often the peers to remember are looked at; they are written when they changed.
  static constexpr Duration kRememberInterval = std::chrono::minutes(1);
  // The cache of what managers say is written this long after a change: bursts cost one write. What
  // an attached endpoint cannot do without is written before its attach is answered.
  static constexpr Duration kCacheDelay = std::chrono::milliseconds(500);
  static constexpr size_t kCachedPerDelay = 100;  // objects; twice as many wait twice as long
  // A detach waits this long for a manager: an election and a session with its winner. So does an
  // attach whose name is about to be free.
  static constexpr Duration kManagerPatience = std::chrono::seconds(10);
  // Releases asked for at the same time: enough to hide latency, too few to crowd the leader.
  static constexpr size_t kReleasesAtOnce = 16;

  Worker(WorkerConfig config, Ports ports);
  ~Worker() override;

  // Goes on from what is on disk. `cluster` and `assignments` are what managers said last.
  void start(PersistedState state, std::optional<ClusterInfo> cluster, Assignments assignments);
  // Answers what is in flight with kUnavailable and stops gossip. The kernel stays as it is.
  void stop();

  void attach(AttachRequest request, std::function<void(Result<Attached>)> done);
  // `endpoint`: name or id, of this node. `network` may be empty when that is unique. kNotFound;
  // without `force` kUnavailable when no manager answers within kManagerPatience.
  void detach(std::string network, std::string endpoint, bool force,
              std::function<void(Status)> done);
  // Takes everything down, says good-bye, removes all of ours from the kernel. Leases are given
  // back while managers answer; else the managers do it when they remove the node.
  void leave(std::function<void(Status)> done);

  // From the session.
  void on_session(bool active);
  void on_cluster(ClusterInfo cluster);
  // `opened`: when the stream that brought it was opened.
  void on_assignments(const Assignments& assignments, Instant opened);
  // From the data plane.
  void on_endpoint_gone(const EndpointId& id, const std::string& reason);
  void on_kernel_problems(std::vector<std::string> problems) {
    kernel_problems_ = std::move(problems);
  }
  // Published ports of services are as the managers said up to this round.
  void on_published_ports_follow(uint64_t round);
  // For the sake of encrypted overlays, by reason.
  void on_drops(std::map<std::string, uint64_t> drops) { drops_ = std::move(drops); }
  // From what leads to services.
  void on_balance_problems(std::vector<std::string> problems) {
    balance_problems_ = std::move(problems);
  }

  // When gossip heard a node last: one of these, or the manager at `control`. This node is heard
  // now.
  std::optional<Instant> heard(const NodeId& node) const;
  std::optional<Instant> heard(const HostPort& control) const;
  // Makes gossip hear those that live.
  void ping(const std::vector<NodeId>& nodes);

  const Catalogue& catalogue() const { return catalogue_; }
  const std::optional<ClusterInfo>& cluster() const { return cluster_; }
  // Attached endpoints of this node.
  std::vector<manager::Endpoint> endpoints() const;
  std::vector<Attachment> attachments() const;  // of the same
  // Nodes that gossip misses.
  const std::set<NodeId>& missing() const { return services_.missing(); }
  // What others have not told by now is not there any more.
  bool knows_peers() const { return adopted_; }
  // Endpoints of other nodes on that network.
  std::vector<EndpointRecord> peers(const NetworkId& network) const {
    return peers_.records(network);
  }
  WorkerSnapshot snapshot() const;

 private:
  struct Local {
    Attachment record;
    bool plumbed = false;  // part of what the kernel should hold
    bool leaving = false;
    bool over = false;  // its namespace is gone, so it leaves when its turn comes
    Instant leased;
  };
  struct AttachOp;
  struct DetachOp;

  // gossip::Observer
  void on_entry(const NetworkId& network, const std::string& key, const NodeId& owner,
                const Bytes& value) override;
  void on_entry_removed(const NetworkId& network, const std::string& key,
                        const NodeId& owner) override;
  void on_member(const gossip::MemberInfo& member) override;

  void doubt(const NodeId& node);

  // Attach, step by step (worker_attach.cc).
  void check_space(const AttachRequest& request, const std::string& ifname,
                   std::function<void(const Result<NamespaceRef>&)> next);
  void attach_begin(const std::shared_ptr<AttachOp>& op);
  void attach_intent(const std::shared_ptr<AttachOp>& op);
  void attach_lease(const std::shared_ptr<AttachOp>& op);
  void attach_leased(const std::shared_ptr<AttachOp>& op, Result<Lease> lease);
  void attach_plumb(const std::shared_ptr<AttachOp>& op);
  void attach_plumbed(const std::shared_ptr<AttachOp>& op, const PassResult& pass);
  void attach_record(const std::shared_ptr<AttachOp>& op);
  void attach_finish(const std::shared_ptr<AttachOp>& op);
  void attach_undo(const std::shared_ptr<AttachOp>& op, Error error);
  void attach_refuse(const std::shared_ptr<AttachOp>& op, Error error);
  void attach_answer(const std::shared_ptr<AttachOp>& op, Result<Attached> answer);
  Local* find_attached(const NetworkId& network, const NamespaceRef& space);

  // An attach with the lease of a task (worker_assigned.cc).
  void attach_assigned(const std::shared_ptr<AttachOp>& op);
  void attach_assigned_now(const std::shared_ptr<AttachOp>& op, const manager::Endpoint& assigned);
  // Goes on with those whose endpoint is assigned, and free, by now.
  void attach_awaiting();
  // Which of this host's endpoints are tasks': the file of attachments does not say it.
  void note_tasks();

  // An attach after an endpoint of the same name that was here (worker_successor.cc).
  void attach_taken(const std::shared_ptr<AttachOp>& op, Error error);
  void attach_wait(const std::shared_ptr<AttachOp>& op);
  void attach_waiting();
  bool is_owed(const EndpointId& id, const AttachOp& op) const;
  bool is_free_soon(const AttachOp& op) const;

  // Detach and releases (worker_detach.cc).
  void detach_wait(const std::shared_ptr<DetachOp>& op);
  void detach_begin(const std::shared_ptr<DetachOp>& op);
  void detach_answer(const std::shared_ptr<DetachOp>& op, const Status& status);
  Result<EndpointId> find_local(const std::string& network, const std::string& endpoint) const;
  // Removes the endpoint from this host; `done` once the kernel and the disk know. `release`: its
  // lease is put among those to be given back.
  void take_down(const EndpointId& id, bool release, std::function<void()> done);
  void release_soon();
  void release_one(const EndpointId& id, std::function<void()> done);
  void remove_unassigned(const std::vector<EndpointId>& ids);

  // Desired state and what follows from it (worker.cc).
  WorkerState desired() const;
  void kernel_dirty();
  void adopt_later();
  void forget_departed(const std::set<EndpointId>& ids);
  void refresh_kernel(std::function<void(PassResult)> done);
  // What follows for a namespace from the networks it is on: its resolver, and its way out.
  Status sync_sandbox(const NamespaceRef& space);
  void sync_all_sandboxes();
  void follow_services(const Assignments& news);
  void announce(const Local& local);
  void withdraw(const Local& local);
  bool network_in_use(const NetworkId& network) const;
  std::string network_name(const NetworkId& network) const;
  void start_gossip();

  // What outlives this process (worker_disk.cc).
  void save(std::function<void(Status)> done);
  void cache_soon();
  void cache_now();
  // `done` when the cache has what the catalogue has now. Calls during a write share the next one.
  void when_cached(std::function<void()> done);
  void remember();
  // The managers' and those that are remembered, for a node that is alone.
  std::vector<HostPort> seeds() const;
  PersistedState persisted() const;

  // A callback that does nothing once the worker is gone.
  template <typename F>
  auto guarded(F callback) {
    return [alive = std::weak_ptr<int>(alive_), callback = std::move(callback)](auto&&... args) {
      if (!alive.expired()) callback(std::forward<decltype(args)>(args)...);
    };
  }

  const WorkerConfig config_;
  Ports ports_;
  std::shared_ptr<int> alive_ = std::make_shared<int>(0);
  bool stopping_ = false;

  Catalogue catalogue_;
  std::optional<ClusterInfo> cluster_;
  std::map<EndpointId, Local> locals_;
  std::set<EndpointId> releases_;
  std::map<EndpointId, manager::Endpoint> owed_;  // what is known of those
  std::set<EndpointId> releasing_;
  // Taken down here, and the kernel does not know yet. An intent among them stays on disk till
  // then.
  std::map<EndpointId, Attachment> departed_;
  uint64_t epoch_ = 0;
  bool epoch_written_ = false;                         // or refused: the disk has answered
  std::set<NetworkId> uncached_networks_;              // told since the cache was written
  size_t cache_writes_ = 0;                            // under way
  std::vector<std::function<void()>> awaiting_cache_;  // the next write

  Serial serial_;
  Sandboxes sandboxes_;
  Peers peers_;
  Services services_;
  InPlace in_place_;
  std::map<uint64_t, std::function<void()>> ports_awaited_;  // by round
  std::unique_ptr<gossip::Gossip> gossip_;
  std::string gossip_error_;
  std::set<std::shared_ptr<AttachOp>> attaching_;
  std::set<std::shared_ptr<DetachOp>> detaching_;

  bool adopted_ = false;     // kAdoptGrace is over
  bool assigned_ = false;    // the managers have said all that this host has
  bool ways_known_ = false;  // of every attached network: whether it is internal
  bool kernel_dirty_ = false;
  bool cache_pending_ = false;
  std::vector<std::string> kernel_problems_;
  std::vector<std::string> balance_problems_;
  std::map<std::string, uint64_t> drops_;
  uint64_t attaches_ = 0;
  uint64_t attach_failures_ = 0;
  uint64_t detaches_ = 0;
  uint64_t orphans_ = 0;
  uint64_t bad_records_ = 0;
  std::unique_ptr<Timer> adopt_timer_;
  std::unique_ptr<Timer> return_timer_;
  std::unique_ptr<Timer> release_timer_;
  std::unique_ptr<Timer> gossip_timer_;
  std::unique_ptr<Timer> cache_timer_;
  std::vector<HostPort> remembered_;  // where live members were seen last
  std::unique_ptr<Timer> remember_timer_;
};

}  // namespace shoal::worker
