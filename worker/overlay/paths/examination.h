// An Examination collects evidence about one path in steps, and reaches a verdict. Pure.
//
// One frame that arrives proves its kind and direction. Silence alone proves nothing: a fault needs
// several reports in a row, each the answer to a query sent after the report before it, in which
// the peer says that it is ready. A peer that is old, paused, restarting or without the overlay
// gives no such reports, and a pause of this process only makes a step longer.
//
// The first phase sends small frames until one returns. The second sends the kinds that are still
// unproven, and small frames as a control, so that a path that breaks meanwhile is not taken for an
// MTU or TCP problem. A LossMeter runs beside the steps, so that random loss is not taken for one
// of those faults either.
#pragma once

#include <optional>
#include <string_view>

#include "worker/overlay/paths/loss_meter.h"

namespace shoal::worker {

struct PathVerdict {
  PathState state = PathState::kUnknown;
  PathDirection direction = PathDirection::kUndetermined;
  bool in_handshake = false;  // The nodes cannot agree on keys.
  std::string_view detail;    // a literal
  // Shoal's own source filter drops the frames of a broken path.
  bool dropped_here = false;
  bool dropped_by_peer = false;

  friend bool operator==(const PathVerdict&, const PathVerdict&) = default;
};

// Corrects the verdict of the steps by the measured loss. Loss below `min_percent` is no fault.
PathVerdict weigh_loss(const PathVerdict& verdict, const LossSample& sample, uint32_t min_percent);

struct ProbeCount {
  uint32_t sent = 0;
  uint32_t answered = 0;
};

class Examination {
 public:
  enum class Purpose : uint8_t {
    kIntroduction,  // The path's state is unknown. It sends no full-size probes.
    kSuspicion,     // A probe was lost, or the path is lossy, or a recheck saw another fault.
    kRecheck,       // The path is faulty.
    kOnDemand,      // CheckPaths
  };
  struct Step {
    KindSet probes = 0;
    KindSet repeated = 0;  // These are sent twice, so that random loss does not look like a fault.
    bool query = false;
    KindSet echoes = 0;
    bool every_route = false;
  };

  // An examination on demand ends after this many steps at the latest.
  static constexpr int kMaxStepsOnDemand = 7;

  // `newest` is always the number of the last probe or query sent on the path.
  Examination(Purpose purpose, uint32_t newest) : purpose_(purpose), first_(newest + 1) {}

  // `introduced` says that the peer's token is known, without which no frame reaches it.
  Step begin_step(bool introduced);
  // Returns the kinds to send immediately, when the second phase begins.
  KindSet on_frame(const ProbeFrame& frame, uint32_t newest);
  // `dropped_here` is this node's counterpart of PathReport::dropped.
  void on_report(const PathReport& report, uint32_t dropped_here, uint32_t newest);
  // The peer has sent its token for the first time.
  void on_introduced() { unconfirmed_ = 0; }
  // The peer has sent a query about this path, so it is ready, whatever it reported before.
  void on_ready() { peer_unready_ = false; }
  // Discards the evidence, because the peer or the overlay has changed.
  void restart(uint32_t newest);
  // Returns the verdict if there is one. `settling` says that a first handshake may be under way.
  std::optional<PathVerdict> end_step(const Handshake& own, bool settling, uint32_t newest);

  // Every wanted kind has passed in both directions, so only the meter has work left.
  bool proven_healthy() const { return evidence_.complete; }
  // No probe has returned, although the peer has confirmed twice that it is ready. This is enough
  // to prefer other backends, but does not yet name a fault.
  bool looks_broken() const;
  // Requests may be failing, so the first step already sends a query.
  void hurry() { urgent_ = true; }
  // The peer has said that it is not ready, and only after a query on every route.
  bool was_put_off_indirectly() const { return peer_unready_ && every_route_; }
  // Skips the steps in which such a peer is tried directly.
  void begin_on_every_route() { urgent_ = every_route_ = introduced_ = true; }
  KindSet wanted() const;
  // Most introductions need no measurement, and a recheck must stay cheap. Without a user's
  // request, a peer that may merely be late gets none.
  bool needs_meter() const {
    if (purpose_ == Purpose::kOnDemand) return true;
    if (purpose_ == Purpose::kRecheck || !answered_) return false;
    return purpose_ == Purpose::kSuspicion || steps_ > 2;
  }
  // The peer's daemon answers, and the path still seems to be faulty.
  bool is_inconclusive() const { return evidence_.reports > 0 && !evidence_.complete; }
  Purpose purpose() const { return purpose_; }

  Instant next_step;
  PerKind<ProbeCount> counts{};
  std::optional<LossMeter> meter;

 private:
  struct Counter {
    std::optional<uint32_t> first;
    bool grew = false;

    void read(uint32_t value) {
      if (!first) first = value;
      grew = value > *first;
    }
  };
  struct Evidence {
    KindSet out = 0;   // reached the peer
    KindSet in = 0;    // reached this node
    int out_step = 0;  // when a disputed frame last passed in that direction
    int in_step = 0;
    PerKind<std::optional<uint32_t>> received{};  // as last reported
    bool second_phase = false;
    int reports = 0;
    int controls = 0;  // steps whose small probe returned
    int misses = 0;    // the last steps whose small probe did not
    bool control_returned = false;
    bool keyless = false;
    bool complete = false;
    Counter dropped_here;
    Counter dropped_by_peer;
  };

  KindSet disputed() const;
  bool is_current(uint32_t number, uint32_t newest) const;
  void prove(KindSet out, KindSet in);
  void expire_directions();
  std::optional<PathVerdict> find_fault(const Handshake& own, bool settling) const;
  std::string_view why_unknown() const;

  Purpose purpose_;
  uint32_t first_;  // the lowest number that counts
  Evidence evidence_;
  uint32_t first_query_ = first_;  // the lowest number whose report counts
  Handshake peer_handshake_;
  int steps_ = 0;
  int unanswered_ = 0;   // queries since the last report
  int unconfirmed_ = 0;  // steps since the last report of a peer that was ready
  bool answered_ = false;
  bool urgent_ = false;
  bool introduced_ = false;
  bool peer_unready_ = false;
  bool every_route_ = false;
};

}  // namespace shoal::worker
