// Dice draws the random numbers of a plan.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include "base/ports/ports.h"

namespace shoal::cluster_sim {

class Dice {
 public:
  explicit Dice(uint64_t seed) : rng_(seed) {}

  uint64_t bits() { return rng_.next(); }
  bool one_in(uint32_t cases) { return rng_.below(cases) == 0; }
  // Both limits are included.
  uint32_t number(uint32_t min, uint32_t max) {
    return min + static_cast<uint32_t>(rng_.below(max - min + 1));
  }
  Duration time(Duration min, Duration max) {
    constexpr std::chrono::milliseconds kTick(100);
    return min + kTick * number(0, static_cast<uint32_t>((max - min) / kTick));
  }
  template <typename T>
  T pick(const std::vector<T>& choices) {
    return choices.at(rng_.below(choices.size()));
  }

 private:
  SeededRng rng_;
};

}  // namespace shoal::cluster_sim
