#include "gossip/node/relay_search.h"

#include <algorithm>
#include <utility>

namespace shoal::gossip {
namespace {

// The notes of path checks begin with small numbers, and their receivers ignore all others.
constexpr uint8_t kBeaconNoteType = 0xff;

}  // namespace

void RelaySearch::start(const std::vector<NodeId>& urgent, const std::vector<NodeId>& routine,
                        std::vector<NodeId> relays, const std::function<uint32_t()>& take_number,
                        Instant now) {
  unanswered_.clear();
  queue_.clear();
  relays_ = std::move(relays);
  if (relays_.empty()) return;
  std::ranges::sort(relays_);
  const auto add = [&](const std::vector<NodeId>& targets, int attempts) {
    // The first target varies, so that a search that runs out of waves skips different ones.
    const size_t first = targets.empty() ? 0 : rng_.below(targets.size());
    for (size_t i = 0; i < targets.size(); ++i) {
      queue_.push_back(take_number());
      unanswered_[queue_.back()] = {targets[(first + i) % targets.size()], attempts,
                                    rng_.below(relays_.size())};
    }
  };
  add(urgent, kUrgentAttempts);
  add(routine, 1);
  started_ = next_wave_ = now;
  waves_left_ = kMaxWaves;
}

void RelaySearch::answered(const NodeId& relay, uint32_t number,
                           std::optional<WallTime> kept_until) {
  const auto target = unanswered_.extract(number);
  if (!target) return;
  answers_[target.mapped().id] = {{started_, kept_until}, relay};
  last_relay_ = relay;
}

std::vector<RelaySearch::Request> RelaySearch::tick(Instant now) {
  std::vector<Request> requests;
  if (now < next_deadline()) return requests;
  --waves_left_;
  next_wave_ = now + kWaveInterval;
  const size_t budget = std::min(kMaxWaveRequests, kWaveRequestsPerRelay * relays_.size());
  for (size_t turns = queue_.size(); turns > 0; --turns) {
    const uint32_t number = queue_.front();
    const auto found = unanswered_.find(number);
    if (found != unanswered_.end()) {
      Target& target = found->second;
      if (requests.size() + std::min(target.width + 1, relays_.size()) > budget) break;
      attempt(number, target, requests);
      if (--target.attempts_left > 0) queue_.push_back(number);
    }
    queue_.pop_front();
  }
  return requests;
}

void RelaySearch::attempt(uint32_t number, Target& target, std::vector<Request>& requests) {
  // The target's own relay gets the first attempt. If a group is cut off, the relay that reaches
  // one of its nodes probably reaches the others too.
  const auto earlier = answers_.find(target.id);
  const bool first = target.width == Target().width;
  const NodeId& proven = first && earlier != answers_.end() ? earlier->second.relay : last_relay_;
  const bool usable = std::ranges::binary_search(relays_, proven);
  if (usable) requests.push_back({proven, target.id, number});
  for (size_t i = 0; i < std::min(target.width, relays_.size()); ++i) {
    const NodeId& relay = relays_[target.next_relay++ % relays_.size()];
    if (relay != proven) requests.push_back({relay, target.id, number});
  }
  target.width *= 2;
}

Instant RelaySearch::next_deadline() const {
  return queue_.empty() || waves_left_ == 0 ? Instant::max() : next_wave_;
}

std::optional<RelayAnswer> RelaySearch::answer_about(const NodeId& target) const {
  const auto found = answers_.find(target);
  return found == answers_.end() ? std::nullopt : std::optional(found->second.answer);
}

Bytes encode_beacon_note(const BeaconNote& note) {
  ByteWriter out;
  out.u8(kBeaconNoteType);
  out.u32(note.number);
  out.u64(static_cast<uint64_t>(note.kept_until.nanoseconds));
  return out.take();
}

std::optional<BeaconNote> decode_beacon_note(ByteView body) {
  ByteReader in(body);
  if (in.u8() != kBeaconNoteType) return std::nullopt;
  const BeaconNote note{in.u32(), WallTime{static_cast<int64_t>(in.u64())}};
  return in.ok() && note.kept_until.nanoseconds >= 0 ? std::optional(note) : std::nullopt;
}

}  // namespace shoal::gossip
