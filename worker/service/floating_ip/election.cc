#include "worker/service/floating_ip/election.h"

#include <algorithm>
#include <tuple>

#include "base/ports/ports.h"

namespace shoal::worker {
namespace {

using ClaimKind = FloatingIpClaim::Kind;
using CandidateWill = FloatingIpCandidacy::Will;

// The first step sends only a claim, which gives a less fit holder time to release the address.
constexpr int kStepsToTake = 4;
// A foreign machine that has answered must miss more probes, at kClaimInterval.
constexpr int kStepsAfterAnswer = 6;
// A holder counts these in claims. It probes every 2 seconds, and repeats its first announcements
// every 30 seconds for neighbors that missed them.
constexpr int kClaimsPerProbe = 4;
constexpr int kAnnouncements = 3;
constexpr int kClaimsPerRefresh = 60;
// Two holders of this cluster settle sooner than this, so a longer conflict is with a foreign one.
constexpr Duration kConflictTime = std::chrono::milliseconds(1200);

// Rendezvous hashing spreads the addresses over the nodes.
uint64_t rendezvous_hash(const NodeId& node, const Ip& address) {
  uint64_t hash = 0;
  for (const char each : node.view()) hash = SeededRng(hash ^ static_cast<uint8_t>(each)).next();
  for (const uint8_t each : address.bytes()) hash = SeededRng(hash ^ each).next();
  return hash;
}

}  // namespace

FloatingIpElection::FloatingIpElection(const NodeId& self, const Ip& address,
                                       const FloatingIpCandidacy& candidacy, bool held, Instant now)
    : self_(self), address_(address), due_(now + kSilence) {
  if (held) start_holding(now);
  set_candidacy(candidacy, now);
}

void FloatingIpElection::set_candidacy(const FloatingIpCandidacy& candidacy, Instant now) {
  if (holds() && candidacy.fitness.local < candidacy_.fitness.local) {
    kept_local_ = candidacy_.fitness.local;
    kept_local_until_ = now + kLocalGrace;
  }
  candidacy_ = candidacy;
  if (holds() && candidacy.will == CandidateWill::kListen) release(now);
  if (role_ == Role::kProbing && !may_take()) stand_by(now);
}

void FloatingIpElection::retire() {
  effects_ = {};
  if (holds()) effects_.claim = own_claim(ClaimKind::kRetire);
  role_ = Role::kStandby;
}

FloatingIpClaim FloatingIpElection::own_claim(ClaimKind kind) const {
  FloatingIpClaim claim{kind, self_, candidacy_.fitness, candidacy_.has_session};
  claim.fitness.local = std::max(claim.fitness.local, kept_local_);
  return claim;
}

bool FloatingIpElection::is_better(const FloatingIpClaim& claim) const {
  const auto rank = [this](const FloatingIpClaim& of) {
    return std::tuple(of.fitness, of.has_session, rendezvous_hash(of.node, address_));
  };
  return rank(claim) > rank(own_claim(claim.kind));
}

bool FloatingIpElection::may_take() const {
  return candidacy_.will == CandidateWill::kTake && (!retired_ || candidacy_.has_session);
}

// The kernel of a holder answers probes for a while after its data plane process has ended.
bool FloatingIpElection::may_be_last_holder(Instant now) const {
  return !last_holder_.empty() && now < last_holder_at_ + kLifetime + kStartupLifetime;
}

void FloatingIpElection::receive(const FloatingIpClaim& claim, Instant now) {
  if (claim.node == self_) return;
  if (holds()) return receive_as_holder(claim, now);
  retired_ = claim.kind == ClaimKind::kRetire;
  if (claim.kind == ClaimKind::kHold) return receive_hold(claim, now);
  if (claim.kind == ClaimKind::kProbe) {
    if (may_take() && !is_better(claim)) return;
    stand_by(now);
    user_ = claim.user;
    user_since_ = now - kConflictTime;
    user_at_ = now;
    return;
  }
  last_holder_ = {};
  fitter_since_.reset();
  user_.reset();
  stand_by(now);
  if (claim.kind == ClaimKind::kRelease) due_ = now;
}

void FloatingIpElection::receive_as_holder(const FloatingIpClaim& claim, Instant now) {
  if (claim.kind == ClaimKind::kProbe) {
    if (claim.fitness > own_claim(ClaimKind::kHold).fitness) release(now);
    return;
  }
  if (claim.kind == ClaimKind::kHold && is_better(claim)) {
    // The release makes the other holder announce the address again.
    release(now);
    return receive_hold(claim, now);
  }
  // The other node has announced the address, and neighbors may have believed it.
  user_.reset();
  claims_ = 0;
}

void FloatingIpElection::receive_hold(const FloatingIpClaim& claim, Instant now) {
  // Without a session, the node's fitness may rest on tasks that are gone.
  const bool fitter = may_take() && candidacy_.has_session && candidacy_.fitness > claim.fitness;
  if (!fitter || claim.node != last_holder_) fitter_since_.reset();
  if (fitter && !fitter_since_) fitter_since_ = now;
  last_holder_ = claim.node;
  last_holder_at_ = now;
  if (!fitter_since_ || now < *fitter_since_ + kTakeoverDelay) {
    user_.reset();
    return stand_by(now);
  }
  // A holder that cannot receive does not release the address, but answers no probes either.
  if (role_ == Role::kStandby) start_probing(now);
}

void FloatingIpElection::receive_user(const Mac& mac, Instant now) {
  if (role_ == Role::kStandby) return;
  if (!user_) user_since_ = now;
  user_ = mac;
  user_at_ = now;
  quiet_steps_ = 0;
  if (!holds() || now < user_since_ + kConflictTime) return;
  last_holder_ = {};
  stand_by(now);
  if (may_take()) role_ = Role::kProbing;
  due_ = now;
}

void FloatingIpElection::stand_by(Instant now) {
  // A release must still be sent.
  if (role_ != Role::kStandby) effects_ = {};
  role_ = Role::kStandby;
  kept_local_ = 0;
  due_ = now + kSilence;
}

void FloatingIpElection::start_probing(Instant now) {
  role_ = Role::kProbing;
  quiet_steps_ = 0;
  due_ = now;
}

void FloatingIpElection::start_holding(Instant now) {
  role_ = Role::kHolding;
  last_holder_ = {};
  fitter_since_.reset();
  retired_ = false;
  user_.reset();
  claims_ = 0;
  due_ = now;
}

void FloatingIpElection::release(Instant now) {
  stand_by(now);
  user_.reset();
  effects_.claim = own_claim(ClaimKind::kRelease);
}

void FloatingIpElection::tick(Instant now) {
  if (now < due_) return;
  if (role_ == Role::kStandby) {
    if (!may_take()) return stand_by(now);
    start_probing(now);
  }
  if (role_ == Role::kProbing) tick_probing(now);
  if (role_ == Role::kHolding) tick_holding(now);
}

// Steps are counted, not timed, so a process that was stalled still sends all its probes.
void FloatingIpElection::tick_probing(Instant now) {
  const bool wary = user_ && !may_be_last_holder(now);
  if (quiet_steps_ >= (wary ? kStepsAfterAnswer : kStepsToTake)) return start_holding(now);
  effects_.claim = own_claim(ClaimKind::kProbe);
  effects_.claim->user = foreign_user(now);
  effects_.probe = user_ || quiet_steps_ > 0;
  ++quiet_steps_;
  due_ = now + (wary ? kClaimInterval : kProbeInterval);
}

void FloatingIpElection::tick_holding(Instant now) {
  if (now >= kept_local_until_) kept_local_ = 0;
  if (user_ && now >= user_at_ + kSilence) {
    user_.reset();
    claims_ = 0;
  }
  effects_.claim = own_claim(ClaimKind::kHold);
  effects_.announce = !user_ && claims_ < kAnnouncements;
  effects_.probe = user_ || claims_ % kClaimsPerProbe == 0;
  claims_ = (claims_ + 1) % kClaimsPerRefresh;
  due_ = now + kClaimInterval;
}

Instant FloatingIpElection::next_deadline() const { return due_; }

std::optional<NodeId> FloatingIpElection::holder(Instant now) const {
  if (holds()) return self_;
  if (may_be_last_holder(now)) return last_holder_;
  return std::nullopt;
}

std::optional<Mac> FloatingIpElection::foreign_user(Instant now) const {
  const bool lasting = user_at_ >= user_since_ + kConflictTime &&
                       now < user_at_ + kStepsAfterAnswer * kClaimInterval;
  return lasting && !holds() && !may_be_last_holder(now) ? user_ : std::nullopt;
}

}  // namespace shoal::worker
