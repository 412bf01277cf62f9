// Dispatcher: the leader's sessions with the nodes, as a function of (state, input, now).
//
// A node opens a stream and registers; it gets Registered, ClusterInfo, a complete Assignments, and
// then each change as it is applied. Nothing is queued for a slow stream: a session remembers which
// objects changed while a batch was under way, and the next batch carries their state at that
// time. So memory per session is bounded by the number of objects, and a worker that comes back
// into the flow gets one batch.
//
// Registered is sent immediately, so a node has a live session while it waits for the rest
// (admission_queue.h). It then gets only the parts that it lacks (model/assignment_parts.h).
// Taking office, renewing the views and serving the sessions all run in slices.
//
// The dispatcher passes all evidence about the nodes to its Liveness (manager/liveness/liveness.h),
// and proposes the status that results. It probes a stream with a HeartbeatAck that answers
// nothing, and the server sends the gossip pings (life_signs.h).
//
// While the leader is behind (leader_load.h), it ends no stream for being slow.
//
// A registration is a claim until it is clear that no other host runs the same node (claims.cc).
// The leader then decides whether the node is behind NAT (nat_watch.h). A node below the cluster
// version is refused, and the version rises when the last node has caught up (version_raiser.h).
//
// What all sessions are told alike is collected once and shared; sessions that have missed the
// same changes share those too. Lists come in messages of kMaxListed objects. In a large
// cluster, changes to nodes and to services' backends are collected for longer (broadcast_pace.h).
//
// Of services all nodes have the same view (service_views.h). When only backends change, a node
// gets these alone. A node gets its own tasks with their endpoints, never before these; one that is
// not wanted any more is told to it at once, and that it may stop when no node leads to it any
// longer (stop_gate.h). What a node says of its tasks goes into the store (task_reports.h) and
// comes back as a change of the task: that is its receipt.
//
// A node that enforces a network policy gets the identities of its peers (identity_feed.h), and a
// new endpoint waits until those nodes know it (start_gate.h).
//
// After a restore or a forced new cluster, a node reports before it gets its assignments
// (recovery_reports.h), and some tasks are told to wait (orchestrator/recovery_wait.h).
//
// The secrets and configs of its tasks go to a node before these, and to no other node; when no
// task there uses one any more, the node is told to forget it.
//
// Contract with the server: for each `send` write its messages in order, then call written(); for
// each `close` end the stream; `ask` those nodes; propose each of `commands`, ignoring the outcome
// (what was not applied is asked for again). `store` is read only inside calls. One owner; no
// thread rule inside.
//
// A node that never registered is the rest of a join that was given up or killed: it is removed
// when its first deadline is over, which is later than any joiner waits.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>

#include "base/ports/ports.h"
#include "base/types/result.h"
#include "manager/dispatcher/admission_queue.h"
#include "manager/dispatcher/broadcast_pace.h"
#include "manager/dispatcher/encryption_upgrade.h"
#include "manager/dispatcher/health_board.h"
#include "manager/dispatcher/leader_load.h"
#include "manager/dispatcher/life_signs.h"
#include "manager/dispatcher/nat_watch.h"
#include "manager/dispatcher/recovery_reports.h"
#include "manager/dispatcher/service_views.h"
#include "manager/dispatcher/start_gate.h"
#include "manager/dispatcher/stop_gate.h"
#include "manager/dispatcher/task_reports.h"
#include "manager/dispatcher/version_raiser.h"
#include "manager/liveness/liveness.h"
#include "manager/orchestrator/recovery_wait.h"
#include "manager/store/store.h"
#include "model/assignment_parts.h"
#include "model/command.h"
#include "model/host_claim.h"
#include "model/session_messages.h"

namespace shoal::manager {

// The holder of a session has this long to answer when another host claims its node, and is asked
// at this interval. That is two round trips on the slowest supported link.
inline constexpr Duration kChallengeTime = std::chrono::seconds(2);
inline constexpr Duration kChallengeInterval = std::chrono::milliseconds(250);
// A copy of a node that is not down yet waits at most this long for the original to return.
inline constexpr Duration kMaxWaitForOriginal = std::chrono::seconds(6);
// Changes of other nodes' health reach the managers' `status` at most this often.
inline constexpr Duration kShareHealthInterval = std::chrono::seconds(1);
// A batch that a stream does not take in so many periods: the worker is stuck and shall reconnect.
inline constexpr int kSlowStreamPeriods = 4;
// A command whose effect did not show is proposed again after this.
inline constexpr Duration kProposeAgain = std::chrono::seconds(5);
// Streams that have not registered yet; a node registers at once after it connects.
inline constexpr size_t kMaxUnregistered = 4096;
inline constexpr Duration kRegisterWithin = std::chrono::seconds(10);
// Addresses of other nodes in ClusterInfo, enough to find the gossip group when managers are away.
inline constexpr size_t kMaxExtraSeeds = 8;
inline constexpr size_t kMaxRemovedNodesTold = 256;
// Objects of one message: networks with as many labels and options as they may have are below
// 150 KiB each, and a worker takes messages of 16 MiB.
inline constexpr size_t kMaxListed = 64;
// And of services and tasks, which may be larger, so many bytes of their own; about.
inline constexpr size_t kMaxListedBytes = 4U << 20;
// The shared objects stay encoded for this long after the last greeting.
inline constexpr Duration kKeepComplete = std::chrono::seconds(2);
// Each kind of work handles about this many objects in one slice, which takes a few milliseconds.
inline constexpr size_t kDispatchSlice = 1024;

class Dispatcher {
 public:
  struct Send {
    StreamId stream = 0;
    std::vector<Told> messages;
    // It answers the node's offer. Each of its messages belongs to one Assignments in `messages`.
    PartDifference parts{};
  };
  struct Close {
    StreamId stream = 0;
    Error reason;
    bool stuck = false;  // do not wait for the write under way
  };
  struct RefusedClone {
    NodeId node;
    std::string host;
  };
  struct Effects {
    std::vector<Send> send;
    std::vector<Close> close;
    std::vector<NodeId> ask;  // for a sign of life
    Inquiry inquiry;
    std::vector<Operation> commands;
    std::vector<RefusedClone> clones;  // to be logged; each comes with a `close`
    std::vector<AddressCheck> checks;  // to be pinged there
    std::vector<EndpointId> released;  // See hold_endpoint().
    bool yield = false;  // A slice has ended. Call resume() after the thread's other work.
    bool empty() const {
      return !yield && send.empty() && close.empty() && ask.empty() && commands.empty() &&
             checks.empty() && released.empty() && inquiry.empty();
    }
  };

  // `self` is the node that this dispatcher runs on. Without `encode_part`, it ignores offers.
  Dispatcher(const Store& store, Rng& rng, NodeId self = {},
             ServiceViews::DisablesIpv6 disables_ipv6 = nullptr, EncodePart encode_part = nullptr,
             SummarizeContainer summarize = nullptr)
      : store_(store),
        rng_(rng),
        self_(std::move(self)),
        liveness_(store, self_),
        encode_part_(encode_part),
        shared_parts_(encode_part, {std::bind_front(&Store::nodes, &store),
                                    [&store](const NetworkId& id) { return store.network(id); },
                                    std::bind_front(&ServiceViews::view, &views_)}),
        views_(store, disables_ipv6),
        identities_(store, views_),
        start_gate_(identities_),
        reports_(store),
        board_(store),
        nat_(store),
        recovery_reports_(store),
        summarize_(std::move(summarize)),
        recovery_waits_(store, summarize_) {}

  // The server calls it before become_leader() and before every tick().
  void set_clock(Instant now, WallTime wall) { liveness_.set_clock(now, wall); }
  // Every manager calls this, and a follower also calls collect_evidence() at next_observation().
  void leader_changed(bool has_leader, Instant now) {
    liveness_.memory().leader_changed(has_leader, now);
  }
  Instant next_observation() const {
    return leading_ ? Instant::max() : liveness_.memory().next_observation();
  }
  void become_leader(Instant now);
  // Closes every stream with `reason`.
  void step_down(const Error& reason);
  bool leading() const { return leading_; }

  // Inputs from streams.
  void opened(StreamId stream, const NodeId& node, Instant now);
  void registered(StreamId stream, NodeDescription description, NodeAddresses addresses,
                  Instant now, HostClaim host = {}, SessionOrigin origin = {},
                  std::optional<PartOffer> offer = {});
  // Returns true once for a session that was asked for its holdings. The server then stores them,
  // and calls holdings_stored().
  bool take_holdings(StreamId stream);
  void holdings_stored(StreamId stream);
  void unknown_tasks_reported(StreamId stream, std::set<std::string> services);
  // What the node says of itself has changed.
  void described(StreamId stream, NodeDescription description, Instant now);
  void heartbeat(StreamId stream, Instant now);
  // A message arrived on the stream at `when`. Before tick() of a time that a deadline has reached.
  void heard(StreamId stream, Instant when);
  // Like heard(), for a gossip packet from any node, with or without a session.
  void gossiped(const NodeId& node, Instant when);
  // The node's data plane is sending beacons, and holds its tables until `until`.
  void kept(const NodeId& node, WallTime until, Instant now);
  // Call it before every tick(), with the same time. It polls the sources only if a check is due.
  // `last_arrival` returns when a stream last received a message, which may still be queued.
  void collect_evidence(const std::function<std::optional<Instant>(StreamId)>& last_arrival,
                        const LifeSigns* signs, Instant now);
  // Before tick(), the server answers each of nat().due() with nat().observe().
  NatWatch& nat() { return nat_; }
  // Returns the number of a check of the tunnel's port among all nodes, if one is due. The server
  // passes it to tunnel_port_checked() with the result.
  std::optional<uint64_t> take_tunnel_port_check(Instant now) {
    return leading_ ? encryption_.take_check(now) : std::nullopt;
  }
  Instant next_tunnel_port_check() const {
    return leading_ ? encryption_.next_deadline() : Instant::max();
  }
  void tunnel_port_checked(uint64_t check, const Reach& reach, Instant now) {
    encryption_.checked(check, reach, now);
    common_stale_ = true;
  }
  // Replaces the warnings that the node reported.
  void health_reported(StreamId stream, const std::vector<HealthWarning>& warnings);
  // What became of the node's tasks; those of others are passed over. It happened at `wall`.
  void reported(StreamId stream, std::vector<TaskReport> reports, WallTime wall);
  // What follows from the services on this node is as they were told up to this round.
  void services_in_place(StreamId stream, uint64_t round);
  // The inbound rules on this node follow the identities up to this round.
  void identities_in_place(StreamId stream, uint64_t round);
  // The leader calls it after a standalone endpoint was attached or renamed. If it returns true,
  // the answer must wait until the endpoint is in Effects::released, or until step_down().
  bool hold_endpoint(const Endpoint& endpoint);
  // Sends a node for logs; false: it has no session.
  bool read_logs(const NodeId& node, ReadLogs read);
  // What the node says of itself: in its session, which may not be in the store yet, else the
  // store's. Null: there is no such node.
  const NodeDescription* description_of(const NodeId& node) const;
  // Who registered there; else null.
  const NodeId* node_of(StreamId stream) const;
  // Returns the stream of the node's session, if it has one.
  std::optional<StreamId> stream_of(const NodeId& node) const;
  void written(StreamId stream, Instant now);
  // The last two arguments are evidence that may not have been collected yet.
  void closed(StreamId stream, Instant now, std::optional<Instant> last_arrival = {},
              const LifeSigns* signs = nullptr);

  // After the store applied them.
  void applied(const std::vector<Change>& changes, Instant now);
  // After the store was replaced by a snapshot.
  void store_replaced(Instant now);

  void tick(Instant now);
  Effects take_effects(Instant now);
  void resume() { yielded_ = false; }
  Instant next_deadline() const;
  // Returns when tick() next judges whether nodes are alive, from heard() and gossiped().
  Instant next_liveness_check() const;

  // kUnknown while a node said to be ready has not been heard by this leader.
  NodeState state_of(const Node& node) const;
  // Returns the node's own warnings and the leader's about it. A follower knows none of its own.
  std::vector<HealthWarning> health_of(const Node& node) const { return board_.of(node); }
  // Returns the id of the newest gossip key that the node is known to use; 0 without a session.
  uint64_t confirmed_gossip_key(const NodeId& node) const;
  size_t session_count() const { return by_node_.size(); }
  // Returns how many of them wait for their complete assignments.
  size_t queued_sessions() const { return admissions_.waiting(); }
  const LeaderLoad& load() const { return load_; }
  const Liveness& liveness() const { return liveness_; }
  // Sends the node's session, if it has one, a message that it must answer.
  void probe_session(const NodeId& node);
  // The node, which has a session, is leaving the cluster. The session stays open, because the node
  // would answer its end with a new one.
  void left(const NodeId& node);
  // Returns true if the leader has yet to tell the task's node to stop it.
  bool delays_stop(const Task& task) const;

 private:
  // Objects that all sessions are told of.
  struct Common {
    std::set<NetworkId> networks;
    std::set<NodeId> nodes;
    std::set<ServiceId> services;
    BackendIds backends;

    bool has_services() const { return !services.empty() || !backends.empty(); }
    bool empty() const { return networks.empty() && nodes.empty() && !has_services(); }
    void add(const Common& more) {
      networks.insert(more.networks.begin(), more.networks.end());
      nodes.insert(more.nodes.begin(), more.nodes.end());
      services.insert(more.services.begin(), more.services.end());
      for (const auto& [id, tasks] : more.backends) backends[id].insert(tasks.begin(), tasks.end());
    }
  };
  // The changes since one round, for all sessions that have been sent nothing since then.
  struct Backlog {
    Common changed;
    std::optional<std::vector<SharedNews>> news;  // made on demand
  };
  enum class HoldingsStage { kNotAsked, kAsked, kStoring, kStored };
  struct Session {
    NodeId node;
    bool registered = false;
    Instant opened;
    Instant register_by;
    std::string host_id;
    Instant probation_until;              // The original host may take the session until then.
    std::vector<HealthWarning> warnings;  // These were sent in the last ClusterInfo.
    bool writing = false;
    Instant write_started;
    Instant write_by;
    bool writes_tasks = false;
    bool announced = false;  // Registered has been sent.
    bool greet = false;      // It waits in admissions_ for its complete assignments.
    std::optional<PartOffer> offer;
    HoldingsStage holdings = HoldingsStage::kNotAsked;
    bool cluster_dirty = false;
    // New gossip keys are followed by a round of services, whose acknowledgement confirms them.
    uint64_t sent_key = 0;
    uint64_t sent_key_round = 0;
    uint64_t confirmed_key = 0;
    bool ack_due = false;
    uint64_t sequence = 0;
    std::set<EndpointId> endpoints;
    std::set<TaskId> tasks;
    BackendIds backends;         // See ServiceViews::unshared().
    std::set<TaskFileId> files;  // that the node has
    std::vector<ReadLogs> reads;
    std::shared_ptr<Backlog> missed;
    bool services_due = false;  // the next batch names the round that it ends
    bool identities_due = false;
    bool due() const {
      return greet || cluster_dirty || ack_due || missed != nullptr || !endpoints.empty() ||
             !tasks.empty() || !backends.empty() || !reads.empty() || identities_due;
    }
  };
  // What a node has told this leader about itself, and whether that is on its way into the store.
  struct Registration {
    std::optional<NodeDescription> description;  // as registered
    std::optional<NodeAddresses> addresses;
    Instant propose_after;  // not before, for a wish that was proposed already
    bool proposed = false;
  };
  // A registration that has been neither admitted nor refused.
  struct Claim {
    NodeDescription description;
    NodeAddresses addresses;
    HostClaim host;
    Instant since;
    Instant until;  // It is admitted then, unless another host has shown itself.
    SessionOrigin origin;
  };
  enum class Verdict { kWait, kAdmit, kDisplace, kRefuse };
  // What all nodes are told of one node.
  struct PublicNode {
    std::string hostname;
    std::string tunnel_key;
    NodeAddresses addresses;
    Role role = Role::kWorker;
    uint64_t raft_id = 0;
    uint32_t state_version = 0;
    bool relay = false;
    friend bool operator==(const PublicNode&, const PublicNode&) = default;
  };

  Duration period() const;
  void note_change(const Change& change, Instant now);
  void note_node(const Node& node, bool removed, Instant now);
  void refresh_common();
  void follow_nat();
  Status check_tunnel_key(const NodeId& node, const std::string& key) const;
  // Null: there is none, and a stream that said something else first is closed.
  Session* registered_session(StreamId stream);
  void close(StreamId stream, Error reason, bool stuck = false);
  void forget_stream(StreamId stream);
  std::optional<Operation> wish(const Node& node, const Registration& registration) const;
  // Compares the node with the store again, and proposes a difference without delay.
  void reconsider(const NodeId& node);
  void begin_round(Instant now);
  void pace_broadcasts(Instant now);
  void queue_greeting(StreamId stream, bool urgent);
  // These two return false if the slice ended before the work did.
  bool send_greetings(std::vector<Send>& out, Instant now);
  bool send_changes(std::vector<Send>& out, Instant now);
  void start_write(Send send, std::vector<Send>& out, Instant now);
  std::vector<Told> announce(Session& session);
  Send batch(StreamId stream, Instant now);
  std::vector<Told> assignments_for(Session& session);
  std::vector<Told> answer_offer(Session& session, const PartOffer& offer,
                                 PartDifference& difference);
  std::vector<SharedNews> news_of(const Common& changed);
  // Of a service with more than kSmallView backends: made once for all who are told of it.
  const SharedNews& large_view(const ServiceView& view);
  // Returns the shared objects for a node that makes no offer.
  const std::vector<SharedNews>& everything();
  std::vector<Assignments> own_lists(Session& session) const;
  ClusterInfo info_for(const NodeId& node) const;
  static PublicNode public_part(const Node& node);

  // claims.cc
  // Closes the stream, and returns true, if its node is below the cluster version.
  bool refuse_outdated(StreamId stream, const NodeDescription& description);
  void close_outdated_streams();
  Verdict verdict_on(StreamId stream, Instant now) const;
  void judge_claim(StreamId stream, Instant now);
  void judge_claims(Instant now);
  void refuse_clone(StreamId stream, const std::string& clone, const std::string& original,
                    Instant now);
  void admit(StreamId stream, Instant now);

  // liveness.cc
  void send_ack(StreamId stream);
  void check_load(Instant now);
  void close_slow_streams(Instant now);
  void check_liveness(Instant now);
  void share_health(Instant now);

  // identities.cc
  void note_identity(const Endpoint& endpoint, bool removed);
  size_t load_identities(const NodeId& node);
  void renew_identities(const std::set<ServiceId>& policies, Instant now);

  // services.cc
  void begin_services();
  void load_nodes(Instant now);
  void renew_services(Instant now);
  void tell_node_of(const Task& task);
  std::vector<BackendEdit> unshared_backends(const Session& session) const;
  void follow_recovery(const std::vector<Change>& changes);
  void resend_credentials(const Service& service);
  void resend_health_rules(const Service& service);
  // Tells the node of a task that has become a sole replica to report its anonymous volumes.
  void adopt_volumes(const Service& service);
  AssignedTask assigned(const Task& task) const;
  std::map<TaskFileId, const TaskFile*> files_of(const NodeId& node) const;  // by delivery_id()

  const Store& store_;
  Rng& rng_;
  const NodeId self_;
  bool leading_ = false;
  std::unordered_map<StreamId, Session> sessions_;
  std::unordered_map<NodeId, StreamId> by_node_;  // registered
  Liveness liveness_;
  std::map<NodeId, Registration> registrations_;    // It has every node of the store.
  std::set<NodeId> wishes_;                         // nodes to compare with the store
  std::set<StreamId> dirty_;                        // sessions with something due and not writing
  std::set<std::pair<Instant, StreamId>> writing_;  // by Session::write_by
  std::set<std::pair<Instant, StreamId>> unregistered_;  // by when they have to
  std::map<NodeId, PublicNode> public_;
  ClusterInfo common_;  // without `node`
  bool common_stale_ = false;
  Common changed_;               // since the last round
  std::set<NodeId> held_nodes_;  // They have changed too, but they do not force a round.
  BroadcastPace broadcasts_;
  std::set<StreamId> unwritten_;  // These sessions have yet to write a broadcast.
  Instant admitting_until_;       // Backends wait until then for the sake of the admissions.
  LeaderLoad load_;
  std::vector<std::weak_ptr<Backlog>> backlogs_;
  AdmissionQueue admissions_;
  std::vector<NodeId> unloaded_;  // A new leader has yet to read their tasks and endpoints.
  bool yielded_ = false;
  StreamId last_served_ = 0;  // of dirty_
  const EncodePart encode_part_;
  SharedParts shared_parts_;
  std::vector<SharedNews> everything_;
  Instant everything_until_;
  ServiceViews views_;
  std::map<ServiceId, SharedNews> large_views_;  // as views_ has them
  StopGate gate_;
  IdentityFeed identities_;
  StartGate start_gate_;
  std::vector<EndpointId> to_hold_;  // until their identities are in a round
  std::vector<EndpointId> released_;
  TaskReports reports_;
  HealthBoard board_;
  NatWatch nat_;
  RecoveryReports recovery_reports_;
  const SummarizeContainer summarize_;
  RecoveryWaits recovery_waits_;
  VersionRaiser version_raiser_{store_, kProposeAgain};
  EncryptionUpgrade encryption_{store_};
  std::vector<AddressCheck> address_checks_;
  Instant next_share_;
  std::map<StreamId, Claim> claims_;
  Instant next_judgement_;
  std::vector<RefusedClone> new_clones_;
  std::vector<Close> closes_;
};

}  // namespace shoal::manager
