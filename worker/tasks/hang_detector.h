// HangDetector decides when to probe one part of the host, which is containerd or the disk, and
// whether that part hangs. It is a pure core with one owner.
//
// At most one probe is in flight, however long it takes. A clock cannot tell a hung part from a
// daemon that gets no CPU time, so the detector counts echoes instead. An echo is an empty job that
// passes through an ordinary thread. One is sent each second while a probe is unanswered, and it
// counts only if it returns on time.
#pragma once

#include <cstdint>

#include "base/types/time.h"

namespace shoal::worker {

enum class ProbeAnswer : uint8_t {
  kAnswered,
  kAbsent,  // The part is not installed, or does not run.
  kFailed,  // The operation failed in a way that counts as no answer.
};

class HangDetector {
 public:
  struct Settings {
    Duration idle_interval;  // between probes while no task operation is in progress
    int max_echoes;          // The part hangs when this many have overtaken a probe.
  };
  enum class Action : uint8_t { kNone, kProbe, kEcho };

  static constexpr Duration kEchoInterval = std::chrono::seconds(1);
  // Most task operations end sooner, and so cause no probe. It is also the shortest interval.
  static constexpr Duration kProbeDelay = std::chrono::seconds(2);
  // This is the interval during a long operation, such as a pull.
  static constexpr Duration kBusyInterval = std::chrono::seconds(5);

  HangDetector(Settings settings, Instant now);

  // The node is busy while any task operation is in progress.
  void set_busy(bool busy, Instant now);
  // A task has failed. This causes a probe, and makes an absent part worth a warning.
  void task_failed();
  // An absent part is also worth a warning while the node has tasks, whose state is then unknown.
  void set_has_tasks(bool has_tasks) { has_tasks_ = has_tasks; }
  // The part has completed other work, so a probe that still waits is only queued.
  void progressed() { echoes_ = 0; }
  void answered(ProbeAnswer answer, Instant now);
  void echoed(Instant now);

  // Call this until it returns kNone.
  Action tick(Instant now);
  Instant next_deadline() const;

  bool is_hung() const { return hung_; }
  // A part that is absent is not missing before a task has needed it.
  bool is_missing() const { return missing_; }

 private:
  Instant next_probe() const;

  Settings settings_;
  Instant busy_since_ = Instant::max();
  Instant probe_started_;
  Instant probe_ended_;
  Instant echo_at_ = Instant::max();  // when the next echo, or the one in flight, is due
  int echoes_ = 0;
  bool probing_ = false;
  bool echoing_ = false;
  bool unanswered_ = false;  // A probe has begun since the last answer.
  bool task_failed_ = false;
  bool has_tasks_ = false;
  bool hung_ = false;
  bool missing_ = false;
};

}  // namespace shoal::worker
