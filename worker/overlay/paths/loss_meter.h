// A LossMeter measures the loss and the round-trip time of one path with rounds of probes. Pure.
//
// A probe counts as lost only between two answered ones of its kind. Silence before the first
// answer or after the last one may be a peer that starts, pauses or leaves, and is for the
// Examination to judge. A probe whose answer may merely be late is not counted at all.
#pragma once

#include <vector>

#include "worker/overlay/paths/probe_wire.h"

namespace shoal::worker {

struct LossSample {
  // Kinds that were never answered are left out, because they show another fault than loss.
  uint32_t sent = 0;
  uint32_t lost = 0;
  uint32_t gaps = 0;  // runs of lost probes
  uint32_t small_answered = 0;
  Duration round_trip{};  // the median
};

class LossMeter {
 public:
  struct Pace {
    Duration interval{};
    Duration shortest{};  // The measurement ends here if every probe is answered.
    Duration longest{};   // No round starts later.
    Duration grace{};     // for the last answers
    // Each flow may wait in its own queue, as for a thread of the tunnel on a busy host.
    bool queues = false;
  };

  LossMeter(const Pace& pace, Instant now) : pace_(pace), start_(now), next_round_(now) {}

  bool round_due(Instant now) const { return now >= next_round_ && !stopped_ && !is_done(now); }
  // Returns the kinds to send with this number: small probes, and those of `kinds`.
  KindSet begin_round(KindSet kinds, uint32_t number, Instant now);
  void on_reply(ProbeKind kind, uint32_t number, Instant now);

  bool is_done(Instant now) const;
  // Returns Instant::max() once the measurement is done.
  Instant next_deadline(Instant now) const;
  LossSample sample() const;

 private:
  struct Round {
    uint32_t number = 0;
    Instant at;
    KindSet sent = 0;
    KindSet answered = 0;
  };

  bool began_without_loss() const;
  // Its flow has answered no later probe.
  bool may_be_queued(const Round& round, ProbeKind kind) const;

  Pace pace_;
  Instant start_;
  Instant next_round_;
  Instant last_answer_;
  bool stopped_ = false;
  std::vector<Round> rounds_;
  std::vector<Duration> round_trips_;
  KindSet passing_ = 0;  // kinds that were answered
};

}  // namespace shoal::worker
