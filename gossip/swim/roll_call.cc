#include "gossip/swim/roll_call.h"

#include <algorithm>

namespace shoal::gossip {
namespace {

// This is as long as an isolated node waits.
constexpr int kSilentRounds = 10;
// Only a connection can tell a stalled daemon from an absent host.
constexpr int kFailedStreams = 2;
// A member that is heard, but does not answer, makes room for the next after this many rounds.
constexpr int kMaxRounds = 30;
constexpr int kRoundsBetweenStarts = 5;
// These three bound a round. The ordinary probes and the relays need connections too.
constexpr size_t kMaxCalled = 64;
constexpr size_t kMaxStreamsPerRound = 24;
constexpr size_t kRelaysPerAttempt = 4;

}  // namespace

bool RollCall::may_start() const {
  return !running() || (waiting_.empty() && rounds_ >= kRoundsBetweenStarts);
}

void RollCall::start(const std::vector<NodeId>& members) {
  if (!running()) relays_.clear();
  waiting_.assign(members.begin(), members.end());
  rounds_ = 0;
}

RollCall::Round RollCall::next_round(const std::function<bool(const NodeId&)>& is_live,
                                     const std::function<uint32_t()>& take_number) {
  ++rounds_;
  for (; !waiting_.empty() && called_.size() < kMaxCalled; waiting_.pop_front()) {
    if (is_live(waiting_.front())) called_.try_emplace(waiting_.front(), Called{take_number()});
  }
  Round round;
  size_t streams = 0;
  for (auto next = called_.begin(); next != called_.end();) {
    auto& [id, called] = *next;
    const bool needs_stream = called.failed_streams < kFailedStreams;
    const bool absent = called.silent_rounds >= kSilentRounds && !needs_stream;
    if (absent || !is_live(id) || called.rounds == kMaxRounds) {
      if (absent && is_live(id)) round.absent.push_back(id);
      next = called_.erase(next);
      continue;
    }
    Attempt& attempt = round.attempts.emplace_back(Attempt{id, called.number});
    // Most members answer the first ping.
    if (called.rounds > 0) {
      relays_.erase(id);
      attempt.by_stream = needs_stream && streams++ < kMaxStreamsPerRound;
      // The relays get half of the members in each round.
      if ((called.number + static_cast<uint32_t>(called.rounds)) % 2 == 0) {
        attempt.relays = next_relays(called);
      }
    }
    ++called.rounds;
    ++called.silent_rounds;
    ++next;
  }
  return round;
}

// The relays take turns, because only one of them may reach the other side.
std::vector<NodeId> RollCall::next_relays(Called& called) const {
  std::vector<NodeId> relays;
  if (called.last_relay.empty() && !relays_.empty()) {
    const auto first = static_cast<std::ptrdiff_t>(called.number % relays_.size());
    called.last_relay = *std::next(relays_.begin(), first);
  }
  while (relays.size() < std::min(kRelaysPerAttempt, relays_.size())) {
    const auto next = relays_.upper_bound(called.last_relay);
    called.last_relay = next == relays_.end() ? *relays_.begin() : *next;
    relays.push_back(called.last_relay);
  }
  return relays;
}

void RollCall::answered(uint32_t number, const NodeId& from) {
  const auto has_number = [number](const auto& each) { return each.second.number == number; };
  if (std::erase_if(called_, has_number) != 0 && !from.empty()) relays_.insert(from);
}

void RollCall::stream_failed(const NodeId& target) {
  if (const auto found = called_.find(target); found != called_.end()) {
    ++found->second.failed_streams;
  }
}

void RollCall::heard_of(const NodeId& member) {
  if (const auto found = called_.find(member); found != called_.end()) {
    found->second.silent_rounds = found->second.failed_streams = 0;
  }
}

}  // namespace shoal::gossip
