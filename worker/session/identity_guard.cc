#include "worker/session/identity_guard.h"

#include <algorithm>
#include <utility>

namespace shoal::worker {

IdentityGuard::IdentityGuard(StateOrigin origin, bool other_managers, Instant now)
    : host_id_(std::move(origin.host_id)),
      unconfirmed_(origin.kind == StateOrigin::Kind::kOtherHost),
      probation_until_(now + origin.probation) {
  if (origin.kind == StateOrigin::Kind::kEarlierBoot) gossip_held_until_ = now + kRebootHold;
  if (!unconfirmed_) return;
  manager_held_until_ = now + (other_managers ? kIsolatedManagerHold : kManagerHold);
}

void IdentityGuard::on_leaderless(Instant now) {
  if (manager_held_until_) manager_held_until_ = std::min(*manager_held_until_, now + kManagerHold);
}

void IdentityGuard::on_checking(Instant now) {
  if (gossip_held_until_) gossip_held_until_ = now + kRebootHold;
  if (manager_held_until_) manager_held_until_ = std::max(*manager_held_until_, now + kManagerHold);
}

void IdentityGuard::on_accepted(Instant now) {
  if (clone_) return;
  if (std::exchange(unconfirmed_, false)) probation_until_ = now + manager::kCopyProbation;
  gossip_held_until_.reset();
  manager_held_until_.reset();
  accepted_ = true;
  refused_ = false;
}

void IdentityGuard::on_refused(const std::string& reason, Instant now) {
  // After a change of address, a late message on this daemon's own previous stream can look like
  // another host. That cannot happen twice in a row.
  if (std::exchange(accepted_, false)) return;
  refused_ = true;
  reason_ = reason;
  clone_ = clone_ || unconfirmed_ || now < probation_until_;
}

void IdentityGuard::tick(Instant now) {
  if (gossip_held_until_ && *gossip_held_until_ <= now) gossip_held_until_.reset();
  if (manager_held_until_ && *manager_held_until_ <= now) manager_held_until_.reset();
}

Instant IdentityGuard::next_deadline() const {
  return std::min(gossip_held_until_.value_or(Instant::max()),
                  manager_held_until_.value_or(Instant::max()));
}

Standing IdentityGuard::standing() const {
  return {.may_gossip = !refused_ && !unconfirmed_ && !gossip_held_until_,
          .may_manage = !refused_ && !manager_held_until_,
          .accepted = accepted_,
          .clone = clone_};
}

manager::HostClaim IdentityGuard::claim(Instant now) const {
  return {host_id_, unconfirmed_, std::max(probation_until_ - now, Duration::zero()), refused_,
          clone_};
}

std::optional<HealthWarning> IdentityGuard::warning() const {
  if (refused_) {
    return HealthWarning{
        Code::kCloneRefused, "the managers refuse this host as a clone, because " + reason_,
        "run `shoal leave --force` here, which does not affect the other host, and join again; if "
        "this host is to replace the other one, stop that one and restart shoald here"};
  }
  if (!unconfirmed_) return std::nullopt;
  return HealthWarning{
      Code::kIdentityUnconfirmed,
      "this node's state was copied from another host, so its overlays stay offline until the "
      "leader confirms that the other host is gone",
      "wait for a connection to the managers; if this host is a clone, run `shoal leave --force` "
      "here and join again"};
}

}  // namespace shoal::worker
