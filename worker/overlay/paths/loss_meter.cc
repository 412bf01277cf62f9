#include "worker/overlay/paths/loss_meter.h"

#include <algorithm>

namespace shoal::worker {

KindSet LossMeter::begin_round(KindSet kinds, uint32_t number, Instant now) {
  kinds |= kind_bit(ProbeKind::kSmall);
  // A dead path is not worth the bytes.
  if (passing_ == 0) kinds &= ~kind_bit(ProbeKind::kFull);
  rounds_.push_back({number, now, kinds});
  next_round_ = now + pace_.interval * (now - start_ < pace_.shortest ? 1 : 2);
  stopped_ = next_round_ > start_ + pace_.longest;
  return kinds;
}

void LossMeter::on_reply(ProbeKind kind, uint32_t number, Instant now) {
  const auto round = std::ranges::find(rounds_, number, &Round::number);
  if (round == rounds_.end() || (round->sent & ~round->answered & kind_bit(kind)) == 0) return;
  round->answered |= kind_bit(kind);
  passing_ |= kind_bit(kind);
  last_answer_ = now;
  round_trips_.push_back(now - round->at);
}

bool LossMeter::is_done(Instant now) const {
  // A pause of this process must not cut the wait for the last answers short.
  if (stopped_ && now >= rounds_.back().at + pace_.grace) return true;
  if (rounds_.empty() || (!stopped_ && now - start_ < pace_.shortest)) return false;
  return began_without_loss();
}

bool LossMeter::began_without_loss() const {
  return std::ranges::all_of(rounds_, [&](const Round& round) {
    return round.answered == round.sent || round.at - start_ >= pace_.shortest;
  });
}

Instant LossMeter::next_deadline(Instant now) const {
  if (is_done(now)) return Instant::max();
  if (stopped_) return rounds_.back().at + pace_.grace;
  const Instant shortest = start_ + pace_.shortest;
  return now < shortest ? std::min(next_round_, shortest) : next_round_;
}

bool LossMeter::may_be_queued(const Round& round, ProbeKind kind) const {
  return pace_.queues && std::ranges::none_of(rounds_, [&](const Round& later) {
           return later.at > round.at && (later.number - round.number) % kProbeFlows == 0 &&
                  (later.answered & kind_bit(kind)) != 0;
         });
}

LossSample LossMeter::sample() const {
  if (round_trips_.empty()) return {};
  std::vector<Duration> times = round_trips_;
  std::ranges::sort(times);
  LossSample out{.round_trip = times[times.size() / 2]};
  // The more the round trips vary, the longer an answer may take.
  const Duration slowest = times.back() + (times.back() - times.front());
  uint32_t run = 0;
  const bool clean = began_without_loss();
  // A fault of one kind, such as a black hole, may begin or end during the measurement.
  KindSet begun = 0;
  PerKind<const Round*> last{};
  for (const Round& round : rounds_) {
    for (const ProbeKind kind : kProbeKinds) {
      if ((round.answered & kind_bit(kind)) != 0) last.of(kind) = &round;
    }
  }
  for (const Round& round : rounds_) {
    // Nobody has waited for these rounds, and their answers may overtake each other.
    if (clean ? round.at - start_ >= pace_.shortest : last_answer_ - round.at < slowest) break;
    begun |= round.answered;
    for (const ProbeKind kind : kProbeKinds) {
      if ((round.sent & begun & kind_bit(kind)) == 0 || &round > last.of(kind)) continue;
      if ((round.answered & kind_bit(kind)) == 0) {
        if (out.sent != 0 && !may_be_queued(round, kind)) ++run;
        continue;
      }
      out.sent += run + 1;
      out.lost += run;
      if (run != 0) ++out.gaps;
      if (kind == ProbeKind::kSmall) ++out.small_answered;
      run = 0;
    }
  }
  return out;
}

}  // namespace shoal::worker
