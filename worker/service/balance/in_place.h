// InPlace: tells when all parts of this node (names and VIPs, published ports, the cache) follow
// what the managers said of services. They wait for that before a task gets its stop signal.
//
// A part takes what it is told in order, so a round that is in place says the same of those before.
// Used on the strand only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

namespace shoal::worker {

class InPlace {
 public:
  explicit InPlace(std::function<void(uint64_t round)> tell) : tell_(std::move(tell)) {}

  // What each of `parts` calls, once, when it follows; maybe at once.
  std::function<void()> begin(uint64_t round, int parts) {
    const uint64_t number = ++begun_;  // rounds begin anew with another leader
    return [this, round, number, left = std::make_shared<int>(parts)] {
      if (--*left != 0 || number < told_) return;
      told_ = number;
      tell_(round);
    };
  }

 private:
  std::function<void(uint64_t)> tell_;
  uint64_t begun_ = 0;
  uint64_t told_ = 0;
};

}  // namespace shoal::worker
