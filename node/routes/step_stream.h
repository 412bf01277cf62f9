// StepStream: the daemon's end of the byte stream of one `shoal migrate step`. Calls from a manager
// feed it or drain it. Any thread may call it.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::node {

class StepStream {
 public:
  // `peer` receives the step's end.
  static Result<std::shared_ptr<StepStream>> open(std::string name, UniqueFd& peer);
  StepStream(std::string name, UniqueFd socket);

  const std::string& name() const { return name_; }

  // These two wait for at most `limit`, and return nothing once the stream has ended.
  std::optional<std::string> read(std::chrono::milliseconds limit);
  std::optional<size_t> write(std::string_view data, std::chrono::milliseconds limit);
  // The step reads to the end of what was written.
  void close();

  // The step fails at its next read or write, and cleans up.
  void abort();
  void abort_if_idle();

 private:
  using Clock = std::chrono::steady_clock;

  bool wait_for(int16_t event, Clock::time_point end);

  const std::string name_;
  const UniqueFd socket_;
  std::atomic<Clock::time_point> used_{Clock::now()};
};

}  // namespace shoal::node
