// Worker: follows this host and the managers to new addresses; see worker.h.
#include "base/runtime/log.h"
#include "worker/overlay/worker.h"

namespace shoal::worker {
namespace {

// A manager advertises one IP address for gossip and for its cluster port.
std::optional<HostPort> moved_control_address(const ClusterInfo& cluster,
                                              const gossip::MemberInfo& member) {
  for (const manager::Node& manager : cluster.managers) {
    const std::optional<HostPort>& control = manager.addresses.control;
    if (manager.id == member.id && control && control->ip != member.address.ip) {
      return HostPort{member.address.ip, control->port};
    }
  }
  return std::nullopt;
}

}  // namespace

bool Worker::set_data_path(const Ip& advertised, const Ip& local) {
  const bool moved = advertised != config_.data_path;
  if (!moved && local == config_.local.value_or(advertised)) return false;
  config_.data_path = advertised;
  config_.local = local;
  if (moved) {
    if (!site_.nat_address) peers_.set_self(advertised);
    for (const auto& [id, endpoint] : locals()) {
      if (endpoint.plumbed) advertise(endpoint.record);
    }
  }
  kernel_dirty();
  return moved;
}

void Worker::relocate_gossip(const gossip::Location& location) {
  // Gossip that could not bind the old address need not wait for its next attempt.
  if (!gossip_) return start_gossip();
  gossip_timer_->cancel();
  const Status moved = gossip_->relocate(location);
  if (moved) return gossip_error_.clear();
  if (gossip_error_ != moved.error().message) {
    log::error("worker", "cannot move gossip to a new address error={}", moved.error().message);
  }
  gossip_error_ = moved.error().message;
  gossip_timer_->wake_at(ports_.clock.now() + kGossipRetry,
                         guarded([this, location] { relocate_gossip(location); }));
}

uint64_t Worker::probes_received() const { return gossip_ ? gossip_->probes_received() : 0; }

// Gossip still hears a manager that moved, so nothing else would end a session at its old address.
void Worker::doubt_if_moved(const gossip::MemberInfo& member) {
  if (cluster_ && moved_control_address(*cluster_, member)) doubt(member.id);
}

std::vector<HostPort> Worker::moved_managers() const {
  std::vector<HostPort> out;
  if (!gossip_ || !cluster_) return out;
  for (const gossip::MemberInfo& member : gossip_->members()) {
    if (member.state != gossip::MemberState::kAlive) continue;
    if (const auto moved = moved_control_address(*cluster_, member)) out.push_back(*moved);
  }
  return out;
}

}  // namespace shoal::worker
