// Session: keeps one stream to the cluster's leader open, for ever. Pure: streams are opened and
// closed by effects, and what comes from them goes in through receive().
//
// States: waiting (for the next try) -> opening (stream asked for, Registered awaited) -> active.
//   - Candidates are the leader a follower named, then the managers last heard of and the
//     remembered ones in turn.
//   - A failed try is repeated after kBackoffMin, doubling to kBackoffMax, each time with jitter
//     (half to whole). Redirected, or just bereft of an active session, it tries again at once and
//     then within kQuickRetry, kQuickTries times: an election takes about a second and nobody wants
//     to wait longer than it. Followers may go on naming a dead leader, hence the bound.
//   - In a large cluster, each of these tries but the first redirect also waits for a random share
//     of kSpreadPerNode for each node, because all nodes lose their leader together.
//   - Sessions that end as soon as they begin back off too, and so does a host that is refused as a
//     clone. A try that timed out gives the next one longer, because the path may be slow.
//   - doubt() makes the leader answer within kDoubtPatience or lose the session: gossip misses its
//     host long before kSilentPeriods are over.
//   - If a follower names a leader that then gives no answer for kOpenTimeout, the next tries ask
//     to be forwarded to it. A forwarded session probes the leader, and moves there when it
//     answers.
//   - invite() says that a leader has no session with this node, and where the managers are.
//   - leader_is_busy() makes a stream to that leader wait for up to kMaxPatience, because another
//     stream would only join the same queue.
//   - hurry() ends a long wait: something says that managers can be reached again.
//   - Active: a heartbeat each period; a stream whose leader has not spoken for kSilentPeriods
//     periods, or whose assignments skip a sequence number, is closed and opened anew.
//   - A leader asks by gossip once a period who lives (manager/dispatcher/dispatcher.h). While that
//     is heard, it and this node know of each other, and only the stream is looked after: by a
//     heartbeat when nothing came by it for kStreamPeriods. A HeartbeatAck that this node did not
//     ask for is a question, and answered.
//   - Assignments that come in several messages are delivered when the last is here.
//   - The assignments of a leader that is older than the previous release are not delivered. The
//     session ends instead, so the node keeps what it runs.
//   - Every stream has a number; what arrives from an older one is ignored.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/ports/ports.h"
#include "base/types/result.h"
#include "worker/session/messages.h"

namespace shoal::worker {

class Session {
 public:
  static constexpr Duration kBackoffMin = std::chrono::milliseconds(100);
  static constexpr Duration kBackoffMax = std::chrono::seconds(8);
  static constexpr Duration kQuickRetry = std::chrono::milliseconds(200);
  // 15 quick tries are 3 s at most: longer than an election, short enough to spare dead managers.
  static constexpr int kQuickTries = 15;
  // The spread is 0.34 s with 200 nodes, and 1.9 s with 1,000.
  static constexpr size_t kNodesWithoutSpread = 32;
  static constexpr Duration kSpreadPerNode = std::chrono::milliseconds(2);
  static constexpr Duration kMaxSpread = std::chrono::seconds(2);
  // From the try to Registered: covers a TLS handshake on a loaded host.
  static constexpr Duration kOpenTimeout = std::chrono::seconds(3);
  // TCP, TLS and Register take up to four round trips, and Shoal supports round trips of a second.
  static constexpr Duration kSlowOpenTimeout = std::chrono::seconds(5);
  // After this many sessions in a row that were shorter than kBriefSession, the tries back off.
  static constexpr int kMaxBriefSessions = 3;
  static constexpr Duration kBriefSession = std::chrono::seconds(1);
  // A refused clone asks again within this time, which keeps the leader's warning alive.
  static constexpr Duration kCloneRetry = std::chrono::seconds(4);
  static constexpr int kSilentPeriods = 3;
  static constexpr int kStreamPeriods = 6;
  static constexpr Duration kDoubtPatience = std::chrono::seconds(2);
  // A busy leader says so every four seconds, and one such note may be lost.
  static constexpr Duration kBusyNoteLife = std::chrono::seconds(10);
  static constexpr Duration kMaxPatience = std::chrono::seconds(60);
  // A forwarded session probes the leader within this time. It doubles with each move to the
  // leader, because a path may carry a probe and still break a session.
  static constexpr Duration kProbeMin = std::chrono::seconds(20);
  static constexpr Duration kProbeMax = std::chrono::minutes(10);
  // What a leader may ask for; outside it is taken as the nearer bound.
  static constexpr Duration kHeartbeatMin = std::chrono::milliseconds(100);
  static constexpr Duration kHeartbeatMax = std::chrono::seconds(60);
  // Objects listed by the messages of one delivery: ten times what a cluster is built for.
  static constexpr size_t kMaxListed = 1U << 20;
  // Remembered managers; raft groups are far smaller.
  static constexpr size_t kMaxManagers = 64;

  // Inputs, each of one stream.
  using HeartbeatAck = manager::HeartbeatAck;
  struct Closed {
    Error error;
    std::optional<HostPort> leader;  // whom the follower named
    bool quorum_lost = false;        // it says that there can be none now
    NodeId manager = {};             // by its certificate; empty if no connection was made

    bool refuses_clone() const { return error.code == ErrorClass::kAlreadyExists; }
  };
  using Input = std::variant<Registered, ClusterInfo, Assignments, HeartbeatAck, ReadLogs, Closed>;

  // Effects, in order.
  struct OpenStream {  // and send Register as soon as it is open
    uint64_t stream = 0;
    HostPort manager;
    std::optional<HostPort> unreachable;  // A follower of this leader is to forward the stream.
  };
  struct ProbeLeader {  // Call leader_answered() if it succeeds.
    HostPort leader;
  };
  struct CloseStream {
    uint64_t stream = 0;
  };
  struct SendHeartbeat {
    uint64_t stream = 0;
    bool quiet = false;  // needs no answer
  };
  struct DeliverCluster {
    ClusterInfo cluster;
  };
  struct DeliverAssignments {
    Assignments assignments;
  };
  struct DeliverReadLogs {
    ReadLogs read;
  };
  // The session became active or was lost, or a try failed; `error` says why it is not active.
  struct StateChanged {
    bool active = false;
    HostPort manager;
    Error error;
  };
  using Effect = std::variant<OpenStream, CloseStream, SendHeartbeat, DeliverCluster,
                              DeliverAssignments, DeliverReadLogs, StateChanged, ProbeLeader>;

  // `managers` are the remembered ones; `rng` must outlive the session.
  Session(std::vector<HostPort> managers, Rng& rng);

  void start(Instant now);
  // Closes the stream; nothing is tried any more.
  void stop();
  void receive(uint64_t stream, Input input, Instant now);
  // The leader's host was heard by gossip at `when`.
  void overheard(Instant when) {
    if (!forwarded_to_) overheard_ = when;
  }
  void set_node_count(size_t nodes) { nodes_ = nodes; }
  void tick(Instant now);
  std::vector<Effect> take_effects();
  Instant next_deadline() const;

  // Returns whether receive() takes input from that stream.
  bool is_current(uint64_t stream) const {
    return stream == stream_ && (state_ == State::kOpening || state_ == State::kActive);
  }
  bool active() const { return state_ == State::kActive; }
  Duration heartbeat_period() const { return heartbeat_period_; }  // of the latest session
  // The manager of the active session, else the likeliest leader.
  std::optional<HostPort> leader() const;
  // A unary call was redirected there: try it before the others. Ignored while active.
  void hint_leader(const HostPort& manager, Instant now);
  // More addresses at which a manager may be. Without a session, a new one is tried immediately.
  // The next list of managers from the leader replaces them.
  void add_managers(const std::vector<HostPort>& managers, Instant now);
  // Ends the current stream, if any, and opens another immediately.
  void reconnect(Error reason, Instant now);
  // The network seems to be back: tries again within kQuickRetry, and quickly from there on.
  void hurry(Instant now);
  // Whoever is at `manager` may be gone.
  void doubt(const HostPort& manager, Instant now);
  // It ends a long wait, because the cluster has a leader again.
  // An active session is doubted, unless it has just begun with the same leader. The managers that
  // are new get every second try until the leader sends its list, and are not remembered.
  void invite(const std::vector<HostPort>& managers, bool from_own_leader, Instant now);
  void leader_is_busy(const HostPort& leader, Instant now);
  void leader_answered(const HostPort& leader, Instant now);
  // Returns the leader's address while the session goes through a follower.
  const std::optional<HostPort>& forwarded_to() const { return forwarded_to_; }
  // Returns the addresses from invite() that are not among managers().
  const std::vector<HostPort>& invited() const { return invited_; }
  // To be remembered on disk.
  const std::vector<HostPort>& managers() const { return managers_; }

 private:
  static constexpr Instant kNever{INT64_MIN / 2};

  enum class State { kStopped, kWaiting, kOpening, kActive };

  enum class Why { kFailed, kRedirected, kBereft };

  // A follower has named this leader, which has not answered since.
  struct Redirect {
    HostPort leader;
    Instant since;
    HostPort follower;
    bool unreachable = false;
  };

  void open(Instant now);
  void got_no_answer(Instant now);
  void lost(Error error, Instant now, bool redirected = false);
  Duration retry_delay(Why why, Instant now);
  void close_and_lose(Error error, Instant now);
  Instant patient_until() const;
  Instant silent_at() const;
  bool needs_heartbeat(Instant now) const;
  Status check_leader_version() const;
  void learn_managers(const ClusterInfo& cluster);
  void on(Registered registered, Instant now);
  void on(ClusterInfo cluster, Instant now);
  void on(Assignments assignments, Instant now);
  void on(HeartbeatAck ack, Instant now);
  void on(ReadLogs read, Instant now);
  void on(Closed closed, Instant now);
  Duration jittered(Duration delay);
  Duration spread();

  Rng& rng_;
  State state_ = State::kStopped;
  std::vector<HostPort> managers_;
  size_t next_manager_ = 0;
  size_t nodes_ = 0;
  std::optional<HostPort> hint_;
  std::vector<HostPort> invited_;  // They are not in managers_.
  size_t invited_tries_ = 0;
  std::optional<Redirect> redirect_;
  std::optional<HostPort> forwarded_to_;
  Instant next_probe_;
  Duration probe_interval_ = kProbeMin;
  HostPort current_;
  NodeId leader_;                 // of the active session
  uint32_t cluster_version_ = 0;  // from the last ClusterInfo
  uint64_t stream_ = 0;
  Duration backoff_ = kBackoffMin;
  int quick_tries_ = 0;                // left since the session was lost
  int redirects_ = 0;                  // followed since the last active session
  Instant deadline_ = Instant::max();  // of waiting or opening
  Duration open_timeout_ = kOpenTimeout;
  Instant opened_at_;
  HostPort busy_leader_;
  Instant busy_until_ = kNever;
  Instant active_since_;
  int brief_sessions_ = 0;  // in a row
  Duration brief_backoff_ = kBackoffMin;
  Duration heartbeat_period_{};
  Instant next_heartbeat_ = Instant::max();
  Instant heard_;                     // when the leader spoke last
  Instant overheard_ = kNever;        // and its host, by gossip
  bool asked_ = false;                // by this node, and not answered yet
  Instant doubted_ = Instant::max();  // until when it must
  uint64_t sequence_ = 0;             // of the last assignments
  Assignments partial_;               // the messages before the one that has no more after it
  std::vector<Effect> effects_;
};

}  // namespace shoal::worker
