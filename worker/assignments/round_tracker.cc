#include "worker/assignments/round_tracker.h"

namespace shoal::worker {

RoundTracker::Ticket RoundTracker::begin(uint64_t round, std::set<std::string> names) {
  pending_.emplace(++last_ticket_, Pending{round, std::move(names)});
  return last_ticket_;
}

void RoundTracker::acknowledge(const std::string& name, Ticket ticket) {
  const auto found = pending_.find(ticket);
  if (found == pending_.end()) return;
  found->second.names.erase(name);
  if (!found->second.names.empty()) return;
  const uint64_t round = found->second.round;
  pending_.erase(pending_.begin(), std::next(found));
  report_(round);
}

void RoundTracker::acknowledge_through(const std::string& name, uint64_t round) {
  std::map<uint64_t, Ticket> latest;
  for (const auto& [ticket, pending] : pending_) {
    if (pending.round <= round) latest[pending.round] = ticket;
  }
  for (const auto& [number, ticket] : latest) acknowledge(name, ticket);
}

std::set<std::string> RoundTracker::outstanding() const {
  return pending_.empty() ? std::set<std::string>() : pending_.rbegin()->second.names;
}

}  // namespace shoal::worker
