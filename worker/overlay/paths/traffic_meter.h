// TrafficMeter tells from the packet counters of the overlays' uplinks on which of them workloads
// send to other nodes. Only the paths of such busy overlays get heartbeats, so an idle cluster
// sends none. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "worker/types/path_status.h"

namespace shoal::worker {

class TrafficMeter {
 public:
  using Overlays = std::map<NetworkId, PathTransport>;

  // This is about one short request a second, and more than neighbor discovery sends.
  static constexpr uint64_t kBusyPacketsPerSecond = 5;
  // Clients that wait for a broken path send less, and must not end the heartbeats.
  static constexpr Duration kBusyTime = std::chrono::seconds(10);
  static constexpr Duration kSampleInterval = std::chrono::seconds(1);
  // This bounds the netlink requests of one pass on a node with many overlays.
  static constexpr size_t kMaxSamples = 32;

  void watch(const Overlays& overlays);
  // The uplink counts the frames of the path checks too.
  void count_probe(const NetworkId& network);
  // Returns the overlays whose counters the caller should record now.
  Overlays take_due(Instant now);
  void record(const NetworkId& network, uint64_t sent_packets, Instant now);
  std::set<NetworkId> busy(Instant now) const;

 private:
  struct Overlay {
    PathTransport transport = PathTransport::kVxlan;
    std::optional<uint64_t> sent_packets{};
    uint64_t probes = 0;  // since `recorded`
    Instant recorded{};
    Instant due{};
    Instant busy_until{};
  };

  std::map<NetworkId, Overlay> overlays_;
};

}  // namespace shoal::worker
