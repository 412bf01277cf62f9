// What this node's gossip hears, for its manager. On the strand.
#pragma once

#include "gossip/driver/relays.h"
#include "manager/dispatcher/life_signs.h"
#include "worker/assembly/worker.h"

namespace shoal::node {

class GossipSigns : public manager::LifeSigns {
 public:
  // Null when there is none (any more).
  void set_worker(worker::Worker* worker) { worker_ = worker; }

  std::optional<Instant> heard(const NodeId& node) const override {
    return worker_ != nullptr ? worker_->membership().heard(node) : std::nullopt;
  }
  std::vector<NodeId> failed() const override {
    const gossip::Gossip* const running =
        worker_ != nullptr ? worker_->membership().running() : nullptr;
    if (running == nullptr) return {};
    std::vector<NodeId> out;
    for (const gossip::MemberInfo& member : running->members()) {
      if (member.state == gossip::MemberState::kFailed ||
          member.state == gossip::MemberState::kLeft) {
        out.push_back(member.id);
      }
    }
    return out;
  }
  std::optional<WallTime> kept_until(const NodeId& node) const override {
    return worker_ != nullptr ? worker_->peers().liveness().kept_until(node) : std::nullopt;
  }
  const manager::Withdrawals* withdrawals() const override {
    return worker_ != nullptr ? &worker_->catalogue().withdrawn().all() : nullptr;
  }
  void ask(const std::vector<NodeId>& nodes) override {
    if (worker_ != nullptr) worker_->membership().ping(nodes);
  }
  void invite(const NodeId& node, const manager::Invitation& invitation,
              bool every_route) override {
    if (worker_ != nullptr)
      worker_->membership().send_note(node, encode_invitation(invitation), every_route);
  }
  void inquire(const manager::Inquiry& inquiry) override {
    if (gossip::Relays* const all = relays()) {
      all->search(inquiry.urgent, inquiry.routine, inquiry.witnesses);
    }
  }
  std::optional<manager::WitnessReport> witnessed(const NodeId& node) const override {
    const gossip::Relays* const all = relays();
    const auto answer = all != nullptr ? all->answer_about(node) : std::nullopt;
    if (!answer) return std::nullopt;
    return manager::WitnessReport{answer->asked, answer->kept_until};
  }
  void check_address(const NodeId& node, const HostPort& address) override {
    if (worker_ != nullptr) worker_->membership().check_address(node, address);
  }
  std::optional<Instant> answered_at(const NodeId& node, const HostPort& address) const override {
    return worker_ != nullptr ? worker_->membership().answered_at(node, address) : std::nullopt;
  }

 private:
  gossip::Relays* relays() const {
    return worker_ != nullptr ? gossip::relays_of(worker_->membership().running()) : nullptr;
  }

  worker::Worker* worker_ = nullptr;
};

}  // namespace shoal::node
