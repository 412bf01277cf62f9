#include "manager/dispatcher/start_gate.h"

#include <algorithm>

namespace shoal::manager {

void StartGate::clear() {
  sessions_.clear();
  held_.clear();
  tasks_.clear();
  next_deadline_ = Instant::max();
}

void StartGate::acknowledged(const NodeId& node, uint64_t round) {
  const auto session = sessions_.find(node);
  if (session == sessions_.end() || round > feed_.round()) return;
  session->second.round = std::max(session->second.round, round);
}

void StartGate::hold(const Endpoint& endpoint, Instant now) {
  const auto [held, is_new] =
      held_.try_emplace(endpoint.id, Held{endpoint.network_id, endpoint.task_id, 0, now});
  held->second.round = feed_.round();
  if (is_new && !endpoint.task_id.empty()) ++tasks_[endpoint.task_id];
}

StartGate::Progress StartGate::progress_of(
    const NetworkId& network, const std::function<bool(const NodeId&)>& is_down) const {
  Progress out;
  const IdentityFeed::Enforcers* const enforcers = feed_.enforcers(network);
  if (enforcers == nullptr) return out;
  for (const auto& [node, endpoints] : *enforcers) {
    if (const auto session = sessions_.find(node); session != sessions_.end()) {
      out.round = std::min(out.round, session->second.round);
      if (session->second.round == 0) out.joined = std::max(out.joined, session->second.since);
    } else if (!is_down(node)) {
      out.round = 0;
      out.absent = true;
    }
  }
  return out;
}

std::vector<StartGate::Released> StartGate::take_released(
    const std::function<bool(const NodeId&)>& is_down, Instant now) {
  std::vector<Released> out;
  std::map<NetworkId, Progress> networks;
  next_deadline_ = Instant::max();
  for (auto each = held_.begin(); each != held_.end();) {
    const Held& held = each->second;
    const auto [entry, is_new] = networks.try_emplace(held.network);
    if (is_new) entry->second = progress_of(held.network, is_down);
    const Progress& progress = entry->second;
    Instant deadline = held.since + (held.task.empty() ? kHoldAttachAtMost : kHoldAtMost);
    if (!progress.absent) {
      deadline = std::min(deadline, std::max(held.since, progress.joined) + kFollowWithin);
    }
    if (progress.round < held.round && now < deadline) {
      next_deadline_ = std::min(next_deadline_, deadline);
      ++each;
      continue;
    }
    if (!held.task.empty() && --tasks_.at(held.task) == 0) tasks_.erase(held.task);
    out.push_back({each->first, held.task});
    each = held_.erase(each);
  }
  return out;
}

}  // namespace shoal::manager
