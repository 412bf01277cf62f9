// PathChecker is the core of the path checks: it decides when to probe which peer, answers the
// peers' probes and queries, and keeps the state of each path. Pure.
//
// A healthy path gets a TCP-shaped probe and, less often, a full-size one. The reply has the same
// shape, so one exchange proves both directions and the two nodes take turns. The intervals grow
// with the number of paths of the busier node, which keeps every node within kBytesPerSecond. A
// lost probe starts an Examination, and only an examination can declare a fault. A lossy path
// is examined again every few intervals.
//
// A reply that is late is not lost. While either end of a path is known to run late, its probes get
// more time, and its loss is not measured. Loss is measured on one path at a time.
//
// A busy path also gets heartbeats, which are ordinary probes beyond that budget. They find a break
// within about two seconds.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/ports/ports.h"
#include "worker/overlay/paths/examination.h"
#include "worker/overlay/paths/probe_target.h"

namespace shoal::worker {

// The result of a check on demand.
struct PathCheck {
  PathStatus status;
  PerKind<ProbeCount> counts{};
};

class PathChecker {
 public:
  using Key = PathKey;

  // What a node with healthy paths sends, replies and underlay headers included.
  static constexpr size_t kBytesPerSecond = 950;

  // They are asked for the current state, and change nothing.
  struct Facts {
    std::function<bool(const NodeId&)> is_down;
    std::function<Handshake(const ProbeTarget&)> handshake;
    // Counts the VXLAN packets from that peer that Shoal's source filter has dropped.
    std::function<uint32_t(const ProbeTarget&)> dropped;
  };
  // How a path matters to the load balancers.
  struct Attention {
    bool awaited = false;  // New backends wait for the first check.
    bool busy = false;
  };
  using AttentionChanges = std::map<Key, Attention>;
  struct Effects {
    struct Frame {
      NetworkId network;
      Bytes bytes;
      bool tcp = false;
    };
    struct Note {
      NodeId to;
      Bytes bytes;
      bool every_route = false;
    };
    struct Change {
      PathState before = PathState::kUnknown;
      PathStatus status;
    };
    std::vector<Frame> frames;
    std::vector<Note> notes;
    std::vector<Change> changes;  // of paths that are or were faulty
    std::vector<std::pair<uint64_t, std::vector<PathCheck>>> checks;
    std::vector<std::pair<Key, PathEvidence>> evidence;  // changes
  };

  // `token` is this process's secret, and is not 0.
  PathChecker(const NodeId& self, uint64_t token, Facts facts, Rng& rng);

  // It reads only the chunks that `targets` does not share with the previous list.
  void set_targets(const ProbeTargets& targets, Instant now);
  // The other paths keep their attention.
  void set_attention(const AttentionChanges& changes, Instant now);
  void receive_frame(const NetworkId& network, const ProbeFrame& frame, Instant now);
  void receive_note(const NodeId& from, const PathNote& note, Instant now);
  // Examines the paths that `selected` accepts. Their results appear in the effects under `id`
  // within 1.5 seconds.
  void check(uint64_t id, const std::function<bool(const ProbeTarget&)>& selected, Instant now);

  void tick(Instant now);
  Instant next_deadline() const;
  Effects take_effects() { return std::exchange(effects_, {}); }

  // Hostnames are left empty.
  std::vector<PathStatus> paths() const;
  const PathTotals& totals() const { return totals_; }
  // Returns the round-trip time of the farthest peer, without the delays of a busy host.
  Duration distance() const;

 private:
  using Purpose = Examination::Purpose;

  // Lateness tends to recur, so it is remembered for this long.
  static constexpr Duration kLateMemory = std::chrono::seconds(15);

  struct Routine {
    Instant last;                     // when either node sent a probe
    bool own_turn = true;             // The peer sent it.
    std::optional<uint32_t> awaited;  // the number of a probe that has no reply yet
    Instant sent;                     // when this node sent that probe
    std::optional<uint32_t> missed;   // the number of the last probe that was taken for lost
  };
  struct Path {
    ProbeTarget target;
    PathVerdict verdict;
    PathEvidence evidence = PathEvidence::kNone;
    Instant since;
    Instant configured;  // when the target or the peer's process last changed
    Duration round_trip{};
    Duration fastest = Duration::max();  // of all round trips
    LossSample loss;
    uint64_t peer_token = 0;  // 0: unknown
    uint16_t peer_paths = 0;
    uint32_t newest = 0;  // the number of the last probe or query
    Instant newest_sent;
    PerKind<Routine> routine{};
    PerKind<std::optional<uint32_t>> received{};
    std::optional<uint32_t> last_query;  // A query may arrive by several routes.
    Instant late_until;                  // A reply was late, so the next ones may be too.
    Instant heartbeat_sent;
    int lost_heartbeats = 0;  // They were sent since the last reply.
    bool suspected = false;
    bool disputed = false;  // A recheck saw another fault than the known one.
    bool indirect = false;  // See Examination::was_put_off_indirectly().
    Instant retry_at;       // of a path whose state is unknown, or that waits for a measurement
    Instant measure_at;     // of a lossy path
    Duration backoff{};
    std::optional<Examination> continuous;
    std::optional<Examination> on_demand;
  };
  struct Check {
    std::set<Key> waiting;
    std::vector<PathCheck> results;
  };

  static Key key_of(const Path& path) { return path.target.path(); }
  static PathStatus status_of(const Path& path, const PathVerdict& verdict, Instant since);
  uint16_t own_paths() const;
  Handshake handshake(const Path& path) const;
  uint32_t dropped(const Path& path) const;

  // Scheduling (path_schedule.cc).
  static size_t wire_size(const ProbeTarget& target, ProbeKind kind);
  Duration interval(const Path& path, ProbeKind kind) const;
  Duration first_check_delay(const Path& path);
  LossMeter::Pace pace(const Path& path, Purpose purpose) const;
  bool is_late(const Path& path, Instant now) const;
  bool is_measuring() const;
  void start_meter(Path& path, Examination& examination, Instant now);
  void measure(Path& path, Examination& examination, Instant now);
  void continue_examinations(Path& path, Instant now);
  void notice_losses(Path& path, Instant now);
  void start_examinations(Instant now);
  void hurry_introductions(Instant now);
  void send_heartbeats(Instant now);
  void send_routine(ProbeKind kind, size_t max_probes, Instant now);

  void send(Path& path, ProbeFrame::Role role, ProbeKind kind, uint32_t number);
  void send_probes(Path& path, Examination& examination, KindSet kinds);
  void learn(Path& path, uint64_t token, uint16_t paths, Instant now);
  static void end_suspicion(Path& path);
  static void note_reply(Path& path, const ProbeFrame& frame, Instant now);
  void forget_sender(const ProbeTarget& target);
  void reconfigure(Path& path, Instant now);
  void answer(const NodeId& from, const PathQuery& query, Instant now);
  void start(Path& path, Purpose purpose, Instant now);
  void begin_step(Path& path, Examination& examination, Instant now);
  Duration step_length(const Path& path, Purpose purpose) const;
  void finish_if_healthy(Path& path, Instant now);
  void finish_continuous(Path& path, PathVerdict verdict, Instant now);
  void finish_on_demand(Path& path, PathVerdict verdict, Instant now);
  void abandon(Path& path, std::string_view why, Instant now);
  void set_verdict(Path& path, const PathVerdict& verdict, Instant now);
  void set_evidence(Path& path, PathEvidence evidence);
  void count_losses(const Examination& examination);

  const Mac mac_;
  const uint64_t token_;
  const Facts facts_;
  Rng& rng_;
  std::map<Key, Path> paths_;
  std::map<std::pair<NetworkId, Mac>, Key> senders_;
  ProbeTargets targets_;
  std::set<Key> examined_;  // Every path that has an examination is here.
  std::map<uint64_t, Check> checks_;
  size_t checked_paths_ = 0;  // by the last check on demand
  std::set<Key> awaited_;
  std::set<Key> busy_;
  Instant next_round_;
  Instant late_until_;  // This process has run late.
  Instant next_heartbeat_ = Instant::max();
  Instant next_step_ = Instant::max();  // No examination has an earlier one.
  PathTotals totals_;
  Effects effects_;
};

}  // namespace shoal::worker
