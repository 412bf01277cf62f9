// The frames that the spoof check and the multicast rate limit have dropped on this node, by the
// names that users know. `shoal status` and the metrics show them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace shoal::worker {
struct GuardDrops;
}

namespace shoal::diagnose {

class ObservedHost;

struct DroppedFrames {
  // This bounds the size of a status and of a scrape.
  static constexpr size_t kMaxSenders = 20;

  struct Sender {
    std::string network;
    std::string endpoint;
    uint64_t spoofed = 0;
    uint64_t over_rate = 0;
  };

  std::map<std::string, std::map<std::string_view, uint64_t>> networks;  // by name and reason
  std::vector<Sender> senders;  // the attached endpoints with the most drops, the worst first
};

// Runs on the strand. Read `drops` on another thread, because that takes a request to the kernel.
DroppedFrames name_dropped_frames(const worker::GuardDrops& drops, ObservedHost& host);

// Returns the counters of `shoal status`.
std::map<std::string, uint64_t> status_counters(const DroppedFrames& frames);

}  // namespace shoal::diagnose
