// The two highest bits of a probe's number name its transport, and a reply repeats the number. That
// tells two paths to one peer apart while an update of the network probes both on one overlay.
//
// Shoal 0.6 uses all bits at random, but takes part in no update. The bits therefore count only
// where there is such a choice. Pure.
#pragma once

#include <cstdint>

#include "worker/types/path_status.h"

namespace shoal::worker {

inline constexpr unsigned kProbeTransportShift = 30;

// It leaves room for the probes of several years.
constexpr uint32_t first_probe_number(PathTransport transport, uint64_t random) {
  constexpr uint32_t kRandomBits = 0x00ffffff;
  return static_cast<uint32_t>(transport) << kProbeTransportShift |
         (static_cast<uint32_t>(random) & kRandomBits);
}

constexpr PathTransport transport_of_probe(uint32_t number) {
  return static_cast<PathTransport>(number >> kProbeTransportShift);
}

}  // namespace shoal::worker
