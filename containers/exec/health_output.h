// HealthOutput collects what one health check writes to its stdout and stderr pipes. It keeps the
// beginning, as Docker does, and discards the rest.
//
// Thread rule: any thread, once open() has returned.
#pragma once

#include <array>
#include <mutex>
#include <string>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::worker {

class HealthOutput {
 public:
  static constexpr size_t kMaxBytes = 4096;  // Docker's limit

  // Opens two named pipes. Their writers need not exist yet.
  Status open(const std::string& stdout_path, const std::string& stderr_path);
  // Reads what the pipes hold now, without blocking.
  void drain();
  // Ends with "..." when output was discarded.
  std::string text() const;

 private:
  std::array<UniqueFd, 2> pipes_;
  mutable std::mutex mutex_;  // guards all below
  std::string text_;
  bool truncated_ = false;
};

}  // namespace shoal::worker
