// ServiceProgress: whether a service has become what it is to be, told in Docker's words. A
// function of what the managers say and of time.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "base/types/time.h"
#include "proto/control.pb.h"

namespace shoal::cli {

// With more tasks each of them is not shown: nobody reads so many lines that change.
inline constexpr uint32_t kMostShownTasks = 20;

class ServiceProgress {
 public:
  // `rollback`: that it goes back is what was asked for.
  // `forced`: the user has passed --force, which starts a run of a scheduled job.
  explicit ServiceProgress(bool rollback, bool forced = false)
      : rollback_(rollback), forced_(forced) {}

  struct Picture {
    std::vector<std::string> lines;
    bool done = false;
    std::optional<Error> failed;  // it will not become so by itself
  };
  // `tasks`: of the service; may be empty when there are more than kMostShownTasks.
  Picture look(const control::ServiceState& state, const std::vector<control::ListedTask>& tasks,
               Instant now);

 private:
  // Returns nothing while the job's current run is the one that the user has requested.
  std::optional<Picture> look_at_schedule(const control::ServiceState& state);

  const bool rollback_;
  const bool forced_;
  std::optional<uint64_t> run_;  // the revision of that run
  bool saw_update_ = false;      // Otherwise a completed update is an earlier command's.
  std::optional<Instant> stable_since_;
};

}  // namespace shoal::cli
