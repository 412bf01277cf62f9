// ReportPace sends a node's task reports only as fast as the leader stores them.
//
// A node repeats each report until its assignments confirm it. With a message for each, a large
// cluster would send more than a slow leader reads, and the backlog would never shrink. Further
// reports therefore wait until assignments with tasks arrive, and then leave in one message. An
// isolated report never waits. This is a pure core with one owner.
#pragma once

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/types/time.h"
#include "model/command.h"

namespace shoal::worker {

class ReportPace {
 public:
  // A report may stay unanswered, so the wait has a limit. That is zero up to 32 nodes, and 4.2 s
  // with 200. Those 200 nodes then send about 50 unanswered messages per second.
  static constexpr size_t kFreeNodes = 32;
  static constexpr Duration kWaitPerNode = std::chrono::milliseconds(25);
  static constexpr Duration kMaxWait = std::chrono::seconds(10);

  // A task's newer report replaces one that still waits.
  void add(const std::vector<manager::TaskReport>& reports) {
    for (const manager::TaskReport& report : reports) waiting_[report.id] = report.status;
  }
  void answered() { next_ = {}; }

  // Returns the reports to send now, in a cluster of so many nodes.
  std::vector<manager::TaskReport> take(size_t nodes, Instant now) {
    std::vector<manager::TaskReport> out;
    if (now < next_deadline()) return out;
    out.reserve(waiting_.size());
    for (auto& [id, status] : waiting_) out.push_back({id, std::move(status)});
    waiting_.clear();
    const auto paced = static_cast<int64_t>(nodes - std::min(nodes, kFreeNodes));
    next_ = now + std::min(kMaxWait, kWaitPerNode * paced);
    return out;
  }
  Instant next_deadline() const { return waiting_.empty() ? Instant::max() : next_; }

 private:
  std::map<manager::TaskId, manager::TaskStatus> waiting_;
  Instant next_;
};

}  // namespace shoal::worker
