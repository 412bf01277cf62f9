// AdmissionQueue holds the sessions that wait for their complete assignments.
//
// Only a few of them are served at a time, and the next one follows when the transport has taken an
// earlier one's messages. A slow leader therefore admits slowly. It is a pure core.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <utility>

#include "base/types/time.h"

namespace shoal::manager {

using StreamId = uint64_t;  // given by the server, never reused by it

class AdmissionQueue {
 public:
  static constexpr size_t kMaxInFlight = 16;
  // A worker that reads slowly or not at all holds its place only for this long.
  static constexpr Duration kMaxFlightTime = std::chrono::seconds(1);

  void push(StreamId stream, bool urgent) {
    remove(stream);
    waiting_.insert(urgent ? waiting_.begin() : waiting_.end(), stream);
  }
  void remove(StreamId stream) {
    std::erase(waiting_, stream);
    written(stream);
  }
  void written(StreamId stream) {
    std::erase_if(in_flight_, [stream](const auto& each) { return each.first == stream; });
  }

  // Returns the first stream that can take messages, if there is room for it.
  std::optional<StreamId> next(const std::function<bool(StreamId)>& is_idle, Instant now) {
    while (!in_flight_.empty() && in_flight_.front().second <= now) in_flight_.pop_front();
    if (in_flight_.size() >= kMaxInFlight) return std::nullopt;
    const auto found = std::ranges::find_if(waiting_, is_idle);
    return found == waiting_.end() ? std::nullopt : std::optional(*found);
  }
  void serve(StreamId stream, Instant now) {
    remove(stream);
    in_flight_.emplace_back(stream, now + kMaxFlightTime);
  }

  size_t waiting() const { return waiting_.size(); }
  Instant next_deadline() const {
    return waiting_.empty() || in_flight_.empty() ? Instant::max() : in_flight_.front().second;
  }

 private:
  std::deque<StreamId> waiting_;
  std::deque<std::pair<StreamId, Instant>> in_flight_;
};

}  // namespace shoal::manager
