// Liveness is the leader's failure detector. It turns all evidence about the nodes into each node's
// state, and into the status that the store should have. docs/protocol/sessions.md has the rules.
//
// A node is ready once it has opened a session with this leader, and down when its deadline passes.
// A message on the session moves the deadline, and so does a gossip packet while the session
// lasts. Once a heartbeat period, a round pings every node by gossip. It probes a session's stream
// only if the node did not answer the previous ping.
//
// Gossip proves that a host is alive, but not that its stream works. A stream that was sent a task,
// or that has been quiet for long, must therefore answer too. A down node that still gossips, or
// whose data plane sends beacons, is marked as cut off (model/node_conditions.h), and keeps its
// running tasks. The same holds if only another node hears it: each round asks the nodes that
// answered the previous ping about those that did not. Nothing ever waits for their answers.
// A node that gossips without a session for long is marked as stranded too (stranding.h).
//
// A node without any witness is lost, and its tasks are replaced, unless most nodes are silent at
// that time. The brake then holds them all (eviction_brake.h).
//
// A new leader writes nothing. It reports the ready nodes as unknown, and gives them a longer
// deadline, because they have to find it first. It deducts what it has waited in its recent terms
// (term_memory.h). A node that gossip has marked as failed gets no more time than under a steady
// leader, provided that this leader's own inquiry about it has failed too.
//
// A leader that is behind with its sessions (dispatcher/leader_load.h) excuses each node that it
// hears by gossip, until kMaxExcuse after that node's last message.
//
// This is a pure core with one owner. Evidence about a node that is not watched is ignored.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/types/health_warning.h"
#include "manager/liveness/eviction_brake.h"
#include "manager/liveness/inquiry.h"
#include "manager/liveness/stranding.h"
#include "manager/liveness/term_memory.h"
#include "manager/store/store.h"

namespace shoal::manager {

// A new leader reviews the nodes that it has not heard yet this many times in a period.
inline constexpr int kReviewsPerPeriod = 5;
// A worker sends a heartbeat on a stream that was idle for six periods (Session::kStreamPeriods).
inline constexpr int kQuietStreamPeriods = 6;
// A stream always has this long to answer, however short the heartbeat period is.
inline constexpr Duration kMinAnswerTime = std::chrono::seconds(3);
inline constexpr Duration kMaxExcuse = std::chrono::minutes(5);
// Pings are sent in batches, because the answers to one batch have to fit into a socket's buffer.
inline constexpr size_t kMaxPingBatch = 500;
inline constexpr Duration kPingBatchInterval = std::chrono::milliseconds(20);

class Liveness {
 public:
  struct Effects {
    std::vector<NodeId> probe;    // Send these nodes a message that their session must answer.
    std::vector<NodeId> down;     // These nodes are now down. Close their sessions.
    std::vector<NodeId> changed;  // Call status_update() for these nodes again.
  };

  // `self` is the node that the leader runs on.
  Liveness(const Store& store, NodeId self) : store_(store), self_(self) {}

  // Starts from the node's stored status. It does nothing if the node is already watched.
  void watch(const Node& node, Instant now);
  void forget(const NodeId& node);
  // Ends the term. Only memory() outlasts it.
  void clear();
  TermMemory& memory() { return memory_; }
  const TermMemory& memory() const { return memory_; }
  // Call these after the store was loaded, and after the cluster's settings have changed.
  void settings_loaded();
  // It returns the nodes for which status_update() must be called again.
  std::set<NodeId> settings_changed(Instant now);
  // Call it before watch() and tick().
  void set_clock(Instant now, WallTime wall) {
    brake_.set_clock(now, wall);
    stranding_.set_clock(now, wall);
  }

  // Call it before tick().
  void set_behind(bool behind) { behind_ = behind; }

  // Evidence. Pass in all of it before a tick() at or after next_check(). `when` may be in the
  // past.
  void session_opened(const NodeId& node, Instant now);
  void session_closed(const NodeId& node);
  // The node has left the cluster. It is down, even if peers hear it, until it opens a session.
  void left(const NodeId& node);
  void message_received(const NodeId& node, Instant when);
  // The node's session was sent a message that it must answer.
  void expect_answer(const NodeId& node, Instant now);
  void gossip_received(const NodeId& node, Instant when);
  // The node's data plane is sending beacons, and holds its tables until `kept_until`.
  void beacon_received(const NodeId& node, WallTime kept_until, Instant now);
  void witness_reported(const NodeId& node, const WitnessReport& report);
  // Replaces the node's warnings. Returns true if its status may have changed.
  bool health_reported(const NodeId& node, const std::vector<HealthWarning>& warnings);

  Effects tick(Instant now);
  // Adds a node to the next batch of gossip pings.
  void ping(const NodeId& node) { to_ping_.push_back(node); }
  std::vector<NodeId> take_pings(Instant now);
  Inquiry take_inquiry() { return std::exchange(inquiry_, {}); }
  // Returns when tick() next judges the evidence.
  Instant next_check() const;
  Instant next_deadline() const;

  // Returns the stored state, or kUnknown for a ready node that has not found this leader yet.
  NodeState state_of(const Node& node) const;
  bool watches(const NodeId& node) const { return nodes_.contains(node); }
  // A node that is not watched counts as down.
  bool is_down(const NodeId& node) const;
  // Returns true if the node owes a session or an answer, and the leader may be the reason.
  bool is_excused(const NodeId& node, Instant now) const;
  // The next four require a watched node. This one returns the status that the store should have,
  // if that differs from the stored one.
  std::optional<NodeStatus> status_update(const Node& node) const;
  Instant deadline(const NodeId& node) const { return nodes_.at(node).deadline; }
  Instant last_message(const NodeId& node) const { return nodes_.at(node).last_message; }
  Instant last_gossip(const NodeId& node) const { return nodes_.at(node).last_gossip; }

 private:
  static constexpr Instant kNever{INT64_MIN / 2};

  struct Record {
    // The evidence.
    bool has_session = false;
    bool had_session = false;  // It has had one with this leader.
    Instant last_message = kNever;
    bool has_left = false;
    std::optional<Instant> answer_owed_since;
    Instant last_gossip = kNever;
    Instant last_beacon = kNever;
    WallTime kept_until;
    WitnessReport witness{kNever};
    Instant asked_at = kNever;  // Witnesses were first asked about its latest silence then.
    // The conditions while the node is ready. They are absent until the node reports its health.
    std::optional<NodeConditions> reported;

    // The verdict.
    Instant deadline;
    Instant excusable_until;
    bool down = false;
    bool cut_off = false;  // The node is down, but its host is known to be alive.
    Instant cut_off_until;
    NodeConditions cut_off_conditions;
    Instant lost_at = kNever;  // It lost its last witness then, and the brake did not hold it.
  };

  Duration period() const { return memory_.period(); }
  Duration review_interval() const { return period() / kReviewsPerPeriod; }
  void resume_hold(const Node& node, Instant now);
  void probe_early();
  void review_unheard(Instant now, Effects& effects);
  static bool has_unanswered_inquiry(const Record& record);
  Record* find(const NodeId& node);
  void set_deadline(const NodeId& node, Record& record, Instant deadline);
  void extend_deadline(const NodeId& node, Record& record, Instant sign_of_life);
  bool may_excuse(const NodeId& node, const Record& record, Instant now) const;
  void run_round(Instant now, Effects& effects);
  void forgive_silence(const NodeId& node, Record& record, Duration late);
  void check_stream(const NodeId& node, Record& record, Instant now, Effects& effects);
  void add_to_inquiry(const NodeId& node, const Record& record, Instant now);
  void mark_down(const NodeId& node, Record& record, Instant now, Effects& effects);
  bool update_cut_off(const NodeId& node, Record& record, Instant now);
  Instant last_sign(const Record& record) const;
  bool is_silent(const NodeId& node, const Record& record, Instant now) const;
  NodeConditions conditions_of(const Node& node, const Record& record) const;
  void follow_hold(Instant now);
  void consider_hold(Instant now, const Effects& effects);

  const Store& store_;
  const NodeId self_;
  std::map<NodeId, Record> nodes_;
  std::set<std::pair<Instant, NodeId>> deadlines_;  // It holds the nodes that are not down.
  TermMemory memory_{store_};
  std::set<NodeId> unheard_;  // These nodes keep their tasks on an earlier leader's word.
  Instant took_office_;
  Instant next_review_;
  EvictionBrake brake_;
  Stranding stranding_;
  size_t sessions_ = 0;
  Duration known_period_{};  // The deadlines were computed from this period.
  Instant next_round_;
  std::vector<NodeId> to_ping_;
  Instant next_ping_;
  Instant last_round_ = kNever;
  Inquiry inquiry_;
  bool behind_ = false;
};

}  // namespace shoal::manager
