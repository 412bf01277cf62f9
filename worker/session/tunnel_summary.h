// Condenses this node's tunnel paths for the leader, and limits how often the leader hears of them.
#pragma once

#include <vector>

#include "proto/common.pb.h"
#include "worker/types/tunnel_path.h"

namespace shoal::worker {

inline constexpr int kMaxSummarizedRelays = 8;
// Round-trip times change with every measurement, so they alone cause a report only this often.
inline constexpr Duration kRoundTripReportInterval = std::chrono::seconds(30);

common::TunnelSummary summarize_tunnel(const std::vector<TunnelPath>& paths);

// Returns whether `now` is worth sending to a leader that was sent `sent`, `age` ago.
bool is_worth_reporting(const common::TunnelSummary& sent, const common::TunnelSummary& now,
                        Duration age);

}  // namespace shoal::worker
