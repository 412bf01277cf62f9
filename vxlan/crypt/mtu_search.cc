#include "vxlan/crypt/mtu_search.h"

#include <algorithm>
#include <utility>

namespace shoal::vxlan {
namespace {

constexpr Duration kShortestMtuRound = std::chrono::milliseconds(200);
constexpr int kMaxMtuRounds = 20;
constexpr size_t kSizesPerRound = 8;
// If 30 % of the round trips fail, the larger size is lost this often in a row once in 10^7 times.
constexpr int kMtuConfirmations = 12;

}  // namespace

void MtuSearch::path_answered(size_t limit, Duration rtt, Instant now) {
  if (std::exchange(limit_, limit) != limit) path_changed();
  if (found_ >= limit) found_.reset();
  if (limit <= kMinSize || now < due_ || round_at_ != Instant::max()) return;
  due_ = now + kInterval;
  ++search_;
  round_at_ = now;
  round_time_ = std::max(rtt * 2, kShortestMtuRound);
  rounds_ = confirmations_ = 0;
  passed_ = 0;
  open_up_to_ = limit;
}

void MtuSearch::path_changed() {
  due_ = {INT64_MIN};
  round_at_ = Instant::max();
}

void MtuSearch::finish(size_t size) {
  found_ = size < limit_ ? std::optional(size) : std::nullopt;
  round_at_ = Instant::max();
}

void MtuSearch::take_reply(uint32_t search, size_t size) {
  if (search != search_ || round_at_ == Instant::max() || size < kMinSize) return;
  if (size >= limit_) return finish(limit_);
  if (size == passed_ && size == open_up_to_) ++confirmations_;
  passed_ = std::max(passed_, size);
  if (size <= open_up_to_) return;
  // That size was lost by chance.
  open_up_to_ = limit_;
  confirmations_ = 0;
}

// Returns whether the search goes on.
bool MtuSearch::judge_round() {
  if ((rounds_ == 1 && passed_ == found_) || confirmations_ >= kMtuConfirmations) {
    finish(passed_);
    return false;
  }
  if (passed_ == 0) return rounds_ < 3;
  for (const size_t size : sent_) {
    if (size > passed_) open_up_to_ = std::min(open_up_to_, size - 1);
  }
  return rounds_ < kMaxMtuRounds;
}

// Larger sizes come first, because a full queue drops the end of a burst.
std::vector<size_t> MtuSearch::next_sizes() const {
  if (rounds_ == 0) return found_ ? std::vector{*found_ + 1, *found_} : std::vector{limit_};
  std::vector<size_t> sizes = {limit_};
  if (passed_ == open_up_to_) {
    while (sizes.size() < kSizesPerRound) sizes.insert(sizes.end(), {passed_ + 1, passed_});
    return sizes;
  }
  const size_t first = std::max(passed_ + 1, kMinSize);
  for (size_t step = kSizesPerRound; step-- > 0;) {
    const size_t size = first + (open_up_to_ - first) * step / (kSizesPerRound - 1);
    if (size != sizes.back()) sizes.push_back(size);
  }
  return sizes;
}

std::vector<size_t> MtuSearch::tick(Instant now) {
  if (now < round_at_) return {};
  round_at_ = Instant::max();
  if (rounds_ != 0 && !judge_round()) return {};
  sent_ = next_sizes();
  ++rounds_;
  round_at_ = now + round_time_;
  return sent_;
}

}  // namespace shoal::vxlan
