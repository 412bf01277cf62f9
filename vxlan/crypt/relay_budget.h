// RelayBudget limits what one lane of a relay spends on other nodes' records, and shares it fairly.
//
// The lane may use half of a CPU, averaged over about one period. A sender is served while it has
// used less than four times what is left of that (the dynamic threshold of Choudhury and Hahne).
// One sender alone thus gets four fifths of the budget, several get equal parts, and some is always
// left for a quiet one. The CPU time that a sender has used fades in small steps. If it were
// forgotten all at once, the sender would lose every packet until then, and its TCP connections
// would time out.
//
// While the host's link is congested, only quiet senders are served, so that relayed traffic cannot
// fill the queue in which raft's packets wait.
//
// Pure; one owner.
#pragma once

#include <map>

#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::vxlan {

class RelayBudget {
 public:
  static constexpr Duration kPeriod = std::chrono::milliseconds(50);
  static constexpr Duration kCpuTime = kPeriod / 2;
  // Per period: 1.3 Mbit/s, which is plenty for gossip and for acknowledgements.
  static constexpr size_t kQuietBytes = 8 << 10;

  bool admits(const HostPort& sender, bool congested, Instant now) {
    if (now >= faded_at_ + kFadeStep) fade(now);
    if (now >= period_end_) start_period(now);
    const Use& use = used_[sender];
    return use.time < kThreshold * left_ && (!congested || use.bytes < kQuietBytes);
  }
  void charge(const HostPort& sender, size_t bytes, Duration cpu_time) {
    Use& use = used_[sender];
    use.bytes += bytes;
    use.time += cpu_time;
    left_ -= cpu_time;
  }

 private:
  static constexpr int kThreshold = 4;
  static constexpr Duration kFadeStep = std::chrono::microseconds(500);
  struct Use {
    size_t bytes = 0;  // in this period
    Duration time{};
  };

  void fade(Instant now) {
    const Duration kept = now >= faded_at_ + kPeriod ? Duration{} : kPeriod - (now - faded_at_);
    faded_at_ = now;
    left_ = kCpuTime;
    for (auto& [sender, use] : used_) {
      use.time = use.time * kept.count() / kPeriod.count();
      left_ -= use.time;
    }
  }
  void start_period(Instant now) {
    period_end_ = now + kPeriod;
    std::erase_if(used_, [](const auto& entry) { return entry.second.time == Duration{}; });
    for (auto& [sender, use] : used_) use.bytes = 0;
  }

  Instant faded_at_{INT64_MIN};
  Instant period_end_{INT64_MIN};
  Duration left_{};
  std::map<HostPort, Use> used_;
};

}  // namespace shoal::vxlan
