// StartPermit settles the race between starting a task and giving it up. The start uses the permit
// immediately before it asks containerd to run the program. That request cannot be taken back, so
// the task can be given up only if the permit is revoked first.
//
// Thread rule: any thread.
#pragma once

#include <atomic>
#include <cstdint>

namespace shoal::worker {

class StartPermit {
 public:
  // Each returns false if the other one came first.
  bool use() { return settle(State::kUsed); }
  bool revoke() { return settle(State::kRevoked); }

 private:
  enum class State : uint8_t { kOpen, kUsed, kRevoked };

  bool settle(State wanted) {
    State found = State::kOpen;
    return state_.compare_exchange_strong(found, wanted) || found == wanted;
  }

  std::atomic<State> state_{State::kOpen};
};

}  // namespace shoal::worker
