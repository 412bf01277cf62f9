// StorageJobs runs the work of proto/agent_storage.proto in the background, so that each call is
// short and can be repeated. It runs one job for each move, and never two jobs that change the same
// storage. It also keeps the fence against a deposed leader, in a file with one line:
//
//     1 SCOPE GENERATION INDEX
//
// Thread rule: any thread that may block. The crew must have stopped before the destruction.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include "base/runtime/crew.h"
#include "base/types/result.h"

namespace shoal::node {

struct MoveFence {
  std::string scope;  // One word. Positions are compared only within one scope.
  uint64_t generation = 0;
  uint64_t index = 0;
};

struct StorageJob {
  // It returns the serialized response.
  using Work = std::function<Result<std::string>(std::atomic<uint64_t>&, const std::stop_token&)>;

  std::string key;   // A job cancels the one with the same key and another `step`.
  std::string step;  // It is equal for a repeated call.
  std::set<std::string> names{};
  std::optional<MoveFence> fence{};
  bool keeps_result = false;  // Otherwise the call after the result runs the job again.
  Work work{};
};

class StorageJobs {
 public:
  static constexpr size_t kMaxRunning = 32;
  // Beyond this number, the result that has not been requested for the longest time is forgotten.
  static constexpr size_t kMaxJobs = 256;

  struct State {
    std::optional<std::string> response{};  // absent while the job waits or runs
    uint64_t bytes = 0;
  };

  StorageJobs(worker::Crew& crew, std::stop_token stopping, std::string fence_path);

  // Starts the job unless it has been started, and waits at most `wait` for its result. The error
  // is kUnavailable only if the fence refuses the call or the daemon stops.
  Result<State> run(StorageJob job, Duration wait);

 private:
  struct Entry {
    StorageJob job;
    std::stop_source cancel{};
    std::atomic<uint64_t> bytes{0};
    std::optional<Result<std::string>> result{};
    uint64_t last_call = 0;
  };

  // The caller of these three holds mutex_.
  Status pass_fence(const std::optional<MoveFence>& fence);
  bool must_wait(const StorageJob& job) const;
  Status start(StorageJob job);

  void execute(Entry& entry);

  worker::Crew& crew_;
  const std::stop_token stopping_;
  const std::string fence_path_;

  std::mutex mutex_;  // It guards the members below, and each entry's `result` and `last_call`.
  std::condition_variable ended_;
  MoveFence fence_;
  std::map<std::string, std::shared_ptr<Entry>> entries_;  // by key
  uint64_t calls_ = 0;
};

}  // namespace shoal::node
