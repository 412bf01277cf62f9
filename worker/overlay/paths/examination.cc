#include "worker/overlay/paths/examination.h"

#include <algorithm>
#include <utility>

namespace shoal::worker {
namespace {

constexpr KindSet kSmallBit = kind_bit(ProbeKind::kSmall);
constexpr KindSet kFullBit = kind_bit(ProbeKind::kFull);
constexpr KindSet kTcpBit = kind_bit(ProbeKind::kTcp);

constexpr int kReportsNeeded = 3;
// A lost handshake message is repeated after one second, and again after two more.
constexpr int kReportsNeededWithoutKeys = 5;
// With a long round trip only two reports fit, so the probes get a second instead.
constexpr int kReportsNeededOnDemand = 2;
constexpr int kReportsNeededToEject = 2;
constexpr int kMinStepsOnDemand = 5;
constexpr int kControlsNeeded = 3;
constexpr int kMaxMisses = 2;
constexpr int kMaxSteps = 16;
constexpr int kMaxUnansweredWithProbes = 2;
constexpr int kMaxUnconfirmed = 5;
// A peer that has never answered gets fewer queries.
constexpr int kMaxUnconfirmedStranger = 3;

// One or two gaps are outages, such as a peer that sets up its network, and no steady loss.
constexpr uint32_t kGapsOfLoss = 3;
// If this many small probes were answered and none of another kind, loss that hits all kinds alike
// explains it less than once in 4,000 times.
constexpr uint32_t kAnswersAgainstChance = 12;
// Heavier loss is rarely random, and may well favor one kind.
constexpr uint32_t kMaxRandomLossPercent = 55;

PathDirection direction_of_loss(bool out_passes, bool in_passes) {
  if (out_passes) return in_passes ? PathDirection::kUndetermined : PathDirection::kInbound;
  return in_passes ? PathDirection::kOutbound : PathDirection::kBoth;
}

}  // namespace

PathVerdict weigh_loss(const PathVerdict& verdict, const LossSample& sample, uint32_t min_percent) {
  const bool one_kind =
      verdict.state == PathState::kMtuBlackHole || verdict.state == PathState::kTcpCorrupted;
  const bool chance_excluded = sample.small_answered >= kAnswersAgainstChance &&
                               sample.lost * 100 <= sample.sent * kMaxRandomLossPercent;
  if (one_kind && (sample.gaps <= 1 || chance_excluded)) return verdict;
  if (sample.gaps >= kGapsOfLoss && sample.lost * 100 >= sample.sent * min_percent) {
    return {.state = PathState::kLossy, .detail = "some probes are lost"};
  }
  return one_kind ? PathVerdict{.detail = "the results are inconsistent"} : verdict;
}

KindSet Examination::wanted() const {
  return purpose_ == Purpose::kIntroduction ? kTcpBit : kTcpBit | kFullBit;
}

bool Examination::looks_broken() const {
  const Evidence& seen = evidence_;
  return seen.reports >= kReportsNeededToEject && !seen.second_phase && !seen.complete &&
         !seen.keyless && peer_handshake_.has_keys && (seen.out == 0 || seen.in == 0);
}

// Returns the kinds that the verdict would be about.
KindSet Examination::disputed() const {
  if (!evidence_.second_phase) return kSmallBit | kFullBit | kTcpBit;
  return (evidence_.out & evidence_.in & kTcpBit) == 0 ? kTcpBit : kFullBit;
}

bool Examination::is_current(uint32_t number, uint32_t newest) const {
  return static_cast<int32_t>(number - first_) >= 0 && static_cast<int32_t>(newest - number) >= 0;
}

Examination::Step Examination::begin_step(bool introduced) {
  // Most new paths work, which one probe and its reply prove.
  const bool hopeful = purpose_ == Purpose::kIntroduction && introduced && !introduced_;
  introduced_ = introduced;
  Step step;
  if (evidence_.complete) {
    ++steps_;
    return step;
  }
  if (evidence_.second_phase) {
    const KindSet unproven = wanted() & ~(evidence_.out & evidence_.in);
    step.probes = kSmallBit | unproven;
    step.echoes = unproven;
    if (purpose_ != Purpose::kRecheck) step.repeated = unproven;
  } else if (hopeful) {
    step.probes = kTcpBit;
  } else if (introduced) {
    step.probes = kSmallBit | kTcpBit;
    step.echoes = kSmallBit;
  }
  // Further probes would only wait in the socket of a daemon that does not run.
  if (unanswered_ >= kMaxUnansweredWithProbes && purpose_ != Purpose::kOnDemand && !answered_) {
    step = {};
  }
  // A healthy path needs no query.
  step.query = !hopeful && (steps_ > 0 || !introduced || urgent_);
  const bool hurried = introduced || purpose_ == Purpose::kOnDemand;
  every_route_ = every_route_ || unanswered_ >= (hurried ? 1 : 2);
  step.every_route = every_route_;
  if (step.query) ++unanswered_;
  ++steps_;
  ++unconfirmed_;
  return step;
}

// New evidence may mean that the path is changing, so the verdict waits for more reports.
void Examination::prove(KindSet out, KindSet in) {
  if (((out & ~evidence_.out) | (in & ~evidence_.in)) != 0) {
    evidence_.reports = std::min(evidence_.reports, 1);
  }
  evidence_.out |= out;
  evidence_.in |= in;
  evidence_.complete = evidence_.complete || (wanted() & ~(evidence_.out & evidence_.in)) == 0;
  if ((out & disputed()) != 0) evidence_.out_step = steps_;
  if ((in & disputed()) != 0) evidence_.in_step = steps_;
}

KindSet Examination::on_frame(const ProbeFrame& frame, uint32_t newest) {
  const KindSet kind = kind_bit(frame.kind);
  const bool returned = frame.role == ProbeFrame::Role::kReply && is_current(frame.number, newest);
  prove(returned ? kind : 0, kind);
  if (!returned) return 0;
  answered_ = true;
  ProbeCount& count = counts.of(frame.kind);
  count.answered = std::min(count.answered + 1, count.sent);
  if (frame.kind == ProbeKind::kSmall) evidence_.control_returned = true;
  if (evidence_.second_phase) return 0;
  evidence_.second_phase = true;
  evidence_.reports = 0;
  first_query_ = newest + 1;
  return wanted() & kFullBit;
}

void Examination::on_report(const PathReport& report, uint32_t dropped_here, uint32_t newest) {
  // The report that brings the peer's token discards the evidence, but it still answers the query.
  if (report.number == newest) unanswered_ = 0;
  if (!is_current(report.number, newest)) return;
  unanswered_ = 0;
  peer_unready_ = !report.ready;
  if (!report.ready) return restart(newest);
  answered_ = true;
  unconfirmed_ = 0;
  peer_handshake_ = report.handshake;
  if (report.dropped) evidence_.dropped_by_peer.read(*report.dropped);
  evidence_.dropped_here.read(dropped_here);
  for (const ProbeKind kind : kProbeKinds) {
    const std::optional<uint32_t>& number = report.received.of(kind);
    if (!number || !is_current(*number, newest)) continue;
    if (std::exchange(evidence_.received.of(kind), number) == number) continue;
    prove(kind_bit(kind), 0);
  }
  // A peer that wakes from a pause answers all waiting queries together. That counts once.
  if (static_cast<int32_t>(report.number - first_query_) < 0) return;
  first_query_ = newest + 1;
  ++evidence_.reports;
}

void Examination::restart(uint32_t newest) {
  evidence_ = {};
  meter.reset();
  first_ = first_query_ = newest + 1;
}

// A direction that worked when the examination began may have broken since.
void Examination::expire_directions() {
  const KindSet expiring = disputed();
  for (const auto& [kinds, step] : {std::pair(&evidence_.out, evidence_.out_step),
                                    std::pair(&evidence_.in, evidence_.in_step)}) {
    if ((*kinds & expiring) == 0 || steps_ - step < kMaxMisses) continue;
    *kinds &= ~expiring;
    evidence_.reports = std::min(evidence_.reports, 1);
  }
}

std::optional<PathVerdict> Examination::end_step(const Handshake& own, bool settling,
                                                 uint32_t newest) {
  if (evidence_.complete) {
    const bool late = purpose_ == Purpose::kOnDemand && steps_ >= kMaxStepsOnDemand;
    return late ? std::optional(PathVerdict{PathState::kHealthy}) : std::nullopt;
  }
  if (evidence_.control_returned) {
    evidence_.control_returned = false;
    evidence_.misses = 0;
    ++evidence_.controls;
  } else if (evidence_.second_phase && ++evidence_.misses == kMaxMisses) {
    // The measurement goes on, because heavy loss looks like this.
    std::optional<LossMeter> running = std::move(meter);
    restart(newest);
    meter = std::move(running);
  }
  expire_directions();
  // Frames that were lost for lack of keys say nothing once there are keys.
  const bool keyless = !own.has_keys || !peer_handshake_.has_keys;
  if (evidence_.keyless && !keyless) evidence_.reports = 0;
  evidence_.keyless = keyless;

  if (const auto fault = find_fault(own, settling)) return fault;
  // The peer sends a query when it is ready.
  if (purpose_ == Purpose::kIntroduction && peer_unready_) {
    return PathVerdict{.detail = why_unknown()};
  }
  const bool on_demand = purpose_ == Purpose::kOnDemand;
  const int patience = introduced_ ? kMaxUnconfirmed : kMaxUnconfirmedStranger;
  if (on_demand ? steps_ < kMaxStepsOnDemand : steps_ < kMaxSteps && unconfirmed_ < patience) {
    return std::nullopt;
  }
  return PathVerdict{.detail = why_unknown()};
}

std::optional<PathVerdict> Examination::find_fault(const Handshake& own, bool settling) const {
  const Evidence& seen = evidence_;
  const bool enough =
      purpose_ == Purpose::kOnDemand
          ? seen.reports >= kReportsNeededOnDemand && steps_ >= kMinStepsOnDemand
          : seen.reports >= (seen.keyless ? kReportsNeededWithoutKeys : kReportsNeeded);
  if (!enough) return std::nullopt;
  if (seen.second_phase) {
    if (seen.controls < kControlsNeeded || seen.misses != 0) return std::nullopt;
    const KindSet kind = disputed();
    const bool tcp = kind == kTcpBit;
    return PathVerdict{
        tcp ? PathState::kTcpCorrupted : PathState::kMtuBlackHole,
        direction_of_loss((seen.out & kind) != 0, (seen.in & kind) != 0), false,
        tcp ? "TCP is damaged or lost while ping passes" : "full-size packets are lost"};
  }
  if (seen.out != 0 && seen.in != 0) return std::nullopt;
  if (!seen.keyless) {
    return PathVerdict{PathState::kBroken,
                       direction_of_loss(seen.out != 0, seen.in != 0),
                       false,
                       "probes are lost",
                       seen.in == 0 && seen.dropped_here.grew,
                       seen.out == 0 && seen.dropped_by_peer.grew};
  }
  if (settling) return std::nullopt;
  // Without keys no frame passes either way, so only the handshake shows the blocked direction. A
  // node that still has keys sends no handshake messages, and their absence then means nothing.
  PathDirection direction = direction_of_loss(peer_handshake_.heard, own.heard);
  if (direction == PathDirection::kBoth && (own.has_keys || peer_handshake_.has_keys)) {
    direction = PathDirection::kUndetermined;
  }
  return PathVerdict{PathState::kBroken, direction, true, "the key exchange does not complete"};
}

std::string_view Examination::why_unknown() const {
  if (peer_unready_) return "the peer has not set up the network for path checks";
  if (!introduced_) return "the peer does not answer path checks";
  if (unconfirmed_ > 2) return "the peer's shoald does not answer";
  return evidence_.keyless ? "the nodes are still exchanging keys" : "the results are inconsistent";
}

}  // namespace shoal::worker
