#include "worker/overlay/paths/traffic_meter.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using namespace std::chrono_literals;

TEST(TrafficMeter, OnlyThePacketsOfWorkloadsMakeAnOverlayBusy) {
  const NetworkId network("net");
  TrafficMeter meter;
  meter.watch({{network, PathTransport::kVxlan}});
  Instant now{1'000'000'000};
  uint64_t counter = 1'000'000;
  const auto is_busy_after = [&](uint64_t packets, uint64_t probes) {
    now = now + 2s;
    for (uint64_t i = 0; i < probes; ++i) meter.count_probe(network);
    meter.record(network, counter += packets + probes, now);
    return meter.busy(now).contains(network);
  };
  EXPECT_FALSE(is_busy_after(0, 0)) << "the first sample has no rate";
  EXPECT_FALSE(is_busy_after(4, 200));
  EXPECT_TRUE(is_busy_after(30, 0));
  for (int samples = 0; samples < 4; ++samples) EXPECT_TRUE(is_busy_after(0, 100));
  EXPECT_FALSE(is_busy_after(0, 100)) << "heartbeats must not keep themselves going";
  counter = 0;
  EXPECT_FALSE(is_busy_after(1, 0)) << "the uplink was recreated";
}

TEST(TrafficMeter, ManyOverlaysTakeTurns) {
  TrafficMeter::Overlays all;
  for (size_t i = 0; i < 3 * TrafficMeter::kMaxSamples; ++i) all[NetworkId(std::to_string(i))];
  TrafficMeter meter;
  meter.watch(all);
  TrafficMeter::Overlays sampled;
  for (const Duration time : {2s, 4s, 6s}) {
    TrafficMeter::Overlays due = meter.take_due(Instant() + time);
    EXPECT_EQ(due.size(), TrafficMeter::kMaxSamples);
    sampled.merge(due);
  }
  EXPECT_EQ(sampled, all);
}

}  // namespace
}  // namespace shoal::worker
