// MtuSearch finds the largest datagram that makes a round trip on the path to one peer. It needs no
// ICMP, like the method of RFC 8899. A search has up to three stages:
//
//     check     The size in use must pass, and the next larger one must not. Usually that is all.
//     narrow    Each round spreads probes over the sizes that are still open.
//     confirm   The result must pass many times while one more byte never does, so that random
//               loss does not lower the MTU.
//
// A search that does not conclude changes nothing. Pure; one owner.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/types/time.h"

namespace shoal::vxlan {

class MtuSearch {
 public:
  static constexpr Duration kInterval = std::chrono::seconds(15);
  // Every IPv4 host accepts a packet with this UDP payload.
  static constexpr size_t kMinSize = 548;

  // A small probe has made a round trip. This starts a search up to `limit` if one is due.
  void path_answered(size_t limit, Duration rtt, Instant now);
  // Abandons the search, and makes the next one due. The result stays until that one has another.
  void path_changed();
  void take_reply(uint32_t search, size_t size);
  // Returns the sizes to probe now, under the number search().
  std::vector<size_t> tick(Instant now);
  Instant next_deadline() const { return round_at_; }

  uint32_t search() const { return search_; }
  // Returns nothing unless the path is narrower than the limit.
  std::optional<size_t> found() const { return found_; }

 private:
  void finish(size_t size);
  bool judge_round();
  std::vector<size_t> next_sizes() const;

  std::optional<size_t> found_;
  size_t limit_ = 0;
  Instant due_{INT64_MIN};
  uint32_t search_ = 0;
  Instant round_at_ = Instant::max();
  Duration round_time_{};
  int rounds_ = 0;
  std::vector<size_t> sent_;  // in the last round
  size_t passed_ = 0;         // the largest size that was answered in this search
  size_t open_up_to_ = 0;     // The size after this one was lost.
  int confirmations_ = 0;
};

}  // namespace shoal::vxlan
