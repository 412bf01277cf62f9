// Waiters holds the clients whose replies depend on a container's exit or removal: those of `wait`,
// and those of `stop`, `kill` and `rm` together with their timeouts.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "containers/lifecycle/messages.h"

namespace shoal::worker::lifecycle {

// A client that ends the current run. It is kNoClient if the core restarts the container itself.
struct Stopper {
  ClientId client = kNoClient;
  bool announces = false;       // The exit is followed by the event "stop".
  bool restarts = false;        // auto_remove does not apply to the exit.
  bool removes = false;         // The exit is followed by the removal.
  std::optional<bool> volumes;  // as in Step
  bool escalates = false;       // The deadline brings SIGKILL. Otherwise it brings an error.
  Instant deadline = Instant::max();
};

class Waiters {
 public:
  struct Outcome {
    bool exited = false;  // A run or an attempt to start has ended.
    bool gone = false;
    bool will_retry = false;  // The removal failed, and the core tries it again.
    Status removal;
  };

  void add(ClientId client, Wait::Until until) { waits_.emplace_back(client, until); }
  void add(const Stopper& stopper) { stoppers_.push_back(stopper); }
  void hang_up(ClientId client);

  bool has_stoppers() const { return !stoppers_.empty(); }
  bool any(bool Stopper::* wish) const;
  // Whether the removal includes the anonymous volumes. It is absent if no client has said.
  std::optional<bool> volumes() const;

  Instant next_deadline() const;
  // Removes and returns the stopper with the earliest deadline. There must be one.
  Stopper take_overdue();
  // Removes the clients that the outcome satisfies, including all stoppers.
  std::vector<Reply> take_replies(const State& state, const Outcome& outcome);

 private:
  std::vector<std::pair<ClientId, Wait::Until>> waits_;
  std::vector<Stopper> stoppers_;
};

}  // namespace shoal::worker::lifecycle
