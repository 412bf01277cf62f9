// Watch: decides from a series of observations whether one service has been deployed. Pure.
//
// A task that exits with 0 is a success unless the service restarts it. Every wait ends: a watch
// fails after too many failed tasks, when a task finds no node, and when nothing advances.
// A task whose predecessors have crashed must first outlast them (model/restart_loop.h).
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/types/time.h"
#include "cli/deploy/plan/facts.h"

namespace shoal::cli::deploy {

// Returns whether a task has ended, even with success, and the restart policy does not replace it.
bool has_ended_replica(const Observation& seen);
// Returns whether an update has paused before all tasks ran.
bool has_unfinished_update(const Observation& seen);

class Watch {
 public:
  struct Options {
    bool sent = false;     // The deployment has created or updated the service.
    bool started = false;  // The deployment has asked for successors to the tasks that had ended.
    // The service may crash until a dependency without a health check can answer.
    bool expects_failures = false;
    Duration timeout{};  // 0: derived from the service's settings
  };

  enum class State {
    kWaiting,
    kReady,  // Dependents may start, but the new tasks are still being monitored.
    kDone,
    kFailed,
  };

  struct Verdict {
    State state = State::kWaiting;
    std::string text;                         // such as "running on h2", or why it has failed
    std::optional<control::ListedTask> task;  // the one that explains a failure
    std::string warning{};                    // It continues the service's name.
  };

  // `before` is the service before the deployment, and is empty if there was none.
  Watch(const Observation& before, Options options, Instant now);

  // A service that was done may be looked at again.
  Verdict look(Observation seen, Instant now);
  // Returns the task that would explain a failure, or null if none has failed during the watch.
  const control::ListedTask* suspect(const Observation& seen) const;

 private:
  // Returns the crashes in a row that precede `task` in its slot, or end with it, the newest first.
  std::vector<const control::ListedTask*> crashes_until(const Observation& seen,
                                                        const control::ListedTask& task) const;
  bool keeps_failing(const Observation& seen, Instant now) const;
  // Returns a verdict if a running task may only be between two crashes.
  std::optional<Verdict> find_unproven(const Observation& seen, Duration watched) const;
  void note_tasks(const Observation& seen, Instant now);
  std::optional<Verdict> find_failure(const Observation& seen, bool complete, bool failed_again,
                                      Instant now) const;
  Verdict failed(const Observation& seen, std::string text) const;
  Verdict waiting(const Observation& seen, uint32_t good, Instant now);

  const Options options_;
  const Instant began_;
  bool was_rolled_back_ = false;  // The rollback belongs to an earlier deployment.
  bool was_done_ = false;
  std::set<std::string> ended_before_;
  std::set<std::string> ran_before_;
  std::map<std::string, control::ListedTask> failures_;  // by task ID
  std::map<std::string, Instant> pending_since_;         // by task ID
  uint32_t most_good_ = 0;
  Instant advanced_at_;
  Instant recovering_since_;
  std::optional<Instant> complete_since_;
  std::string detail_;
  Instant detail_since_;
};

}  // namespace shoal::cli::deploy
