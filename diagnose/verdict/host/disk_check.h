// DiskCheck turns successive readings of a host's data directories into health warnings. It warns
// later than judge_disks(), because the scheduler avoids a node with this warning. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "diagnose/verdict/host/verdicts.h"

namespace shoal::diagnose::host_check {

class DiskCheck {
 public:
  // A warning appears when less than a twentieth is free, unless that is still more than these. It
  // clears when twice as much is free.
  static constexpr uint64_t kReserveFraction = 20;
  static constexpr uint64_t kReserveBytes = uint64_t{512} << 20;
  static constexpr uint64_t kReserveInodes = 10'000;

  // Returns at most one warning for each file system.
  std::vector<HealthWarning> check(const std::vector<DiskFacts>& disks);

 private:
  enum class Resource : uint8_t { kBytes, kInodes };

  std::set<std::pair<uint64_t, Resource>> short_of_;  // by device
};

}  // namespace shoal::diagnose::host_check
