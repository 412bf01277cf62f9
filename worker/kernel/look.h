// How a plane's pass looks at the kernel, and what it says of repairs.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "vxlan/plan/op.h"

namespace shoal::worker {

// kBelieve: only where nothing is known. kStirred: also where notifications came from.
// kEverywhere: the periodic pass, which also checks what the kernel does not notify. An engine with
// many endpoints checks only one ScanRound slice of them in it.
enum class Look { kBelieve, kStirred, kEverywhere };

// The number of endpoints that one periodic pass checks. A small host checks all of them. A larger
// one checks fewer, because its dumps cost more too, but completes a round in 128 periods at most.
constexpr size_t scan_slice_size(size_t endpoints) {
  constexpr size_t kSmallHost = 16;
  constexpr size_t kMinSlice = 3;
  constexpr size_t kMaxPeriods = 128;
  if (endpoints <= kSmallHost) return endpoints;
  return std::max({kSmallHost * kSmallHost / endpoints, kMinSlice,
                   (endpoints + kMaxPeriods - 1) / kMaxPeriods});
}

// ScanRound spreads the periodic check over several periods, round robin in key order. Keys may be
// added and removed between two slices.
template <typename Key>
class ScanRound {
 public:
  struct Slice {
    std::vector<Key> keys;
    // True for the first slice of a round, which also makes the dumps that grow with the number of
    // endpoints. On a small host every slice starts a round.
    bool starts_round = false;
  };

  // `all` is a std::map or std::set of Key. Call this once per periodic pass.
  template <typename Sorted>
  Slice next(const Sorted& all) {
    const size_t size = scan_slice_size(all.size());
    auto at = last_ && size < all.size() ? all.upper_bound(*last_) : all.end();
    Slice slice{.keys = {}, .starts_round = at == all.end()};
    if (slice.starts_round) at = all.begin();
    for (; at != all.end() && slice.keys.size() < size; ++at) {
      if constexpr (requires { typename Sorted::mapped_type; }) {
        slice.keys.push_back(at->first);
      } else {
        slice.keys.push_back(*at);
      }
    }
    // The round ends here even if larger keys are added, so that growth cannot prolong it for ever.
    last_ = at == all.end() ? std::nullopt : std::optional<Key>(slice.keys.back());
    return slice;
  }

 private:
  std::optional<Key> last_;
};

// One pass's log lines: plans are for debugging, repairs are news.
class PassLog {
 public:
  explicit PassLog(const char* component) : component_(component) {}

  // `repairing`: no new state since the last pass, so every op is a repair.
  void begin(bool repairing) {
    repairing_ = repairing;
    logged_ = 0;
  }
  bool repairing() const { return repairing_; }
  void add(const std::string& where, const vxlan::Plan& plan);
  void add(const std::string& where, const std::string& repair);

 private:
  const char* const component_;
  bool repairing_ = false;
  size_t logged_ = 0;
};

}  // namespace shoal::worker
