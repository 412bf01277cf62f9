// The host-wide kernel limits that containers and overlays depend on. The defaults suit a host
// with one network namespace, but all namespaces share them. shoald raises some of them and never
// lowers one. It warns when a limit is nearly used up. Pure; limit_watch.h does the I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::diagnose {

struct SysctlMinimum {
  std::string key;  // below /proc/sys
  uint64_t value = 0;
};

// Returns the minimums for a host with this much memory, in the order in which to write them.
std::vector<SysctlMinimum> sysctl_minimums(uint64_t memory_bytes);

enum class KernelResource : uint8_t {
  kConntrack,
  kDaemonFiles,
  kHostFiles,
  kThreads,
  kTerminals,
};

// Returns a warning if at least 90% of the limit is in use. If the previous reading `warned`, 80%
// are enough, so that a usage near the threshold does not raise and clear the warning in turns.
std::optional<HealthWarning> check_usage(KernelResource resource, uint64_t used, uint64_t limit,
                                         bool warned = false);

struct NeighborTable {
  uint64_t entries = 0;    // of all namespaces; permanent ones too, which the limit ignores
  uint64_t limit = 0;      // gc_thresh3
  uint64_t overflows = 0;  // since boot
};

// Judges successive readings of the ARP or the ND table.
class NeighborCheck {
 public:
  // The warning outlasts an overflow by this time, because overflows come in bursts.
  static constexpr Duration kOverflowMemory = std::chrono::minutes(1);

  explicit NeighborCheck(Family family) : family_(family) {}

  std::optional<HealthWarning> check(const NeighborTable& table, Instant now);

 private:
  Family family_;
  std::optional<NeighborTable> previous_;
  std::optional<Instant> overflowed_at_;
  bool crowded_ = false;
};

}  // namespace shoal::diagnose
