// PassLoop times the passes of a fake over the kernel, as worker::PlaneLoop does for a real engine.
// Nothing else changes a simulated kernel, so periodic passes run only while something fails.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/types/error.h"
#include "tests/sim/cluster/engine/process.h"

namespace shoal::cluster_sim {

using OnProblems = std::function<void(std::vector<std::string>)>;

inline Error kernel_refusal() { return resource_exhausted("netlink: Cannot allocate memory"); }

// `Pass` has failed() and failures().
template <typename Pass>
class PassLoop {
 public:
  using Done = std::function<void(Pass)>;

  PassLoop(Process& process, std::function<Pass()> pass, OnProblems on_problems)
      : process_(process),
        pass_(std::move(pass)),
        on_problems_(std::move(on_problems)),
        timer_(process.make_timer()) {}

  // Requests that arrive before a pass has ended share it. `done` may be empty.
  void request(Done done) {
    quick_retries_ = kQuickRetries;
    if (done) waiting_.push_back(std::move(done));
    repair();
  }
  void repair() {
    if (std::exchange(passing_, true)) return;
    process_.work(Work::kKernelPass, [this] { process_.post([this] { finish(); }); });
  }
  // No pass follows, and no request is answered.
  void stop() { stopped_ = true; }

 private:
  static constexpr int kQuickRetries = 6;

  void finish() {
    if (stopped_) return;
    passing_ = false;
    const Pass result = pass_();
    const std::set<std::string> failures = result.failures();
    const std::vector<Done> waiting = std::exchange(waiting_, {});
    for (const Done& done : waiting) done(result);
    // Only a repair reports problems, and so only a repair can withdraw them.
    unresolved_ = unresolved_ || !failures.empty();
    if (unresolved_ && waiting.empty()) {
      unresolved_ = !failures.empty();
      if (on_problems_) on_problems_({failures.begin(), failures.end()});
    }
    if (!unresolved_) return timer_->cancel();
    const bool soon = result.failed() && quick_retries_-- > 0;
    timer_->wake_at(process_.world().now() + (soon ? 250ms : 2000ms), [this] { repair(); });
  }

  Process& process_;
  const std::function<Pass()> pass_;
  const OnProblems on_problems_;
  std::unique_ptr<Timer> timer_;
  std::vector<Done> waiting_;
  int quick_retries_ = 0;
  bool passing_ = false;
  bool unresolved_ = false;
  bool stopped_ = false;
};

}  // namespace shoal::cluster_sim
