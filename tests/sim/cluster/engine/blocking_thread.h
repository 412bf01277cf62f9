// BlockingThread is a simulated thread whose work may wait in the middle, such as a daemon's
// lifecycle thread. It runs its work in order, and only inside the jobs that it posts.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/types/lifetime.h"
#include "base/types/result.h"
#include "tests/sim/cluster/engine/fiber.h"
#include "tests/sim/cluster/engine/world.h"

namespace shoal::cluster_sim {

class BlockingThread {
 public:
  static constexpr Duration kForever = Duration::max();

  // Work that still waits when the thread is destroyed never goes on.
  BlockingThread(World& world, std::function<void(Job)> post);

  void queue(Job work);
  bool idle() const { return work_.empty(); }
  // Makes a wait() check its condition again.
  void wake();

  // Only the thread's own work may call the remaining methods.
  // Returns false if `holds` is still false after `timeout`.
  bool wait(Duration timeout, const std::function<bool()>& holds);
  void sleep(Duration time);
  // Like wait(), for a condition that nobody announces.
  bool poll(Duration timeout, Duration interval, const std::function<bool()>& holds);

  // Calls `begin` with a callback, and returns that callback's argument. `what` names the work in
  // the error after a timeout.
  template <typename Answer = Status, typename Begin>
  Answer await(const std::string& what, Duration timeout, const Begin& begin) {
    const auto answer = std::make_shared<std::optional<Answer>>();
    begin(std::function<void(Answer)>(lifetime_.guard([this, answer](Answer given) {
      if (!*answer) answer->emplace(std::move(given));
      wake();
    })));
    wait(timeout, [&answer] { return answer->has_value(); });
    return answer->value_or(Answer(deadline_exceeded(what + " timed out")));
  }

 private:
  [[noreturn]] void run();

  World& world_;
  const std::function<void(Job)> post_;
  std::deque<Job> work_;  // The first one is under way.
  bool woken_ = false;
  Fiber fiber_{[this] { run(); }};
  Lifetime lifetime_;
};

}  // namespace shoal::cluster_sim
