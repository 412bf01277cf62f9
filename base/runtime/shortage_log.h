// ShortageLog turns operations that failed for lack of a resource into health warnings. It covers
// the limits that the daemon does not measure, such as those of a cgroup or of containerd.
//
// Thread rule: any thread.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "base/types/shortage.h"
#include "base/types/time.h"

namespace shoal {

class ShortageLog {
 public:
  // A warning outlasts the default interval between two health checks.
  static constexpr Duration kMemory = std::chrono::seconds(45);

  static ShortageLog& of_process();

  // `cause` says what failed. The first one stays for as long as the failures go on.
  void note(Shortage shortage, const std::string& cause, Instant now);
  // Adds the recent failures to `measured`. A failure that one of those warnings explains is
  // forgotten, so that the warning clears as soon as its measurement does.
  void add_warnings(std::vector<HealthWarning>& measured, Instant now);

 private:
  struct Failure {
    std::string cause;
    Instant last;
  };

  std::mutex mutex_;
  std::map<Shortage, Failure> failures_;
};

}  // namespace shoal
