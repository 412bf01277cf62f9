#include "worker/overlay/gossip_membership.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "gossip/driver/readmission.h"
#include "worker/service/peer_liveness.h"

namespace shoal::worker {
namespace {

gossip::KeyRing gossip_keys(const manager::GossipKeyRing& ring) {
  gossip::KeyRing out;
  for (const manager::GossipKey& key : ring.keys) {
    gossip::KeyRing::Entry entry;
    // Gossip refuses the ring if its primary key is skipped here.
    if (key.key.size() != entry.key.size()) continue;
    entry.id = key.id;
    std::copy(key.key.begin(), key.key.end(), entry.key.begin());
    out.keys.push_back(entry);
  }
  out.primary = ring.primary;
  return out;
}

}  // namespace

GossipMembership::GossipMembership(WorkerContext& context, gossip::Observer& observer, Hooks hooks)
    : context_(context),
      observer_(observer),
      hooks_(std::move(hooks)),
      retry_timer_(context.ports.make_timer()),
      remember_timer_(context.ports.make_timer()) {
  const auto on_change = [this](const AssignmentChange& change) {
    gossip::Readmission* const gossip = gossip::readmission_of(gossip_.get());
    const std::optional<ClusterInfo>& cluster = context_.cluster;
    if (gossip == nullptr || !cluster) return;
    for (const manager::Node& node : change.update.nodes) {
      if (std::ranges::count(cluster->removed_nodes, node.id) == 0) gossip->readmit(node.id);
    }
  };
  context.assignments.subscribe(AssignmentStage::kPeers, "readmission", on_change);
}

void GossipMembership::start(uint64_t epoch, std::vector<HostPort> seeds) {
  epoch_ = epoch;
  remembered_ = std::move(seeds);
  begin_epoch();
}

void GossipMembership::stop() {
  hooks_.stopping();
  if (gossip_) gossip_->stop();
  gossip_.reset();
}

void GossipMembership::allow(bool allowed) {
  if (context_.lifetime.ended() || std::exchange(allowed_, allowed) == allowed) return;
  hooks_.allowed_changed();
  if (allowed) return begin_epoch();
  stop();
}

void GossipMembership::begin_epoch() {
  const auto wall_ms = static_cast<uint64_t>(context_.ports.clock.wall().nanoseconds / 1'000'000);
  epoch_ = std::max(epoch_ + 1, wall_ms);
  epoch_written_ = false;
  const auto written = [this](const Status& saved) {
    if (!saved) {
      log::error("worker", "cannot persist the worker's state error={}", saved.error().message);
    }
    epoch_written_ = true;
    try_start();
  };
  context_.ports.disk.save_epoch(epoch_, context_.lifetime.guard(written));
}

void GossipMembership::try_start() {
  const std::optional<ClusterInfo>& cluster = context_.cluster;
  if (gossip_ || !allowed_ || context_.lifetime.ended() || !cluster || !epoch_written_) return;
  auto started = context_.ports.start_gossip(gossip_keys(cluster->gossip_keys), epoch_, observer_);
  if (!started) {
    if (std::exchange(error_, started.error().message) != started.error().message) {
      log::error("worker", "cannot start gossip error={}", error_);
    }
    return context_.wake_after(*retry_timer_, kRetry, [this] { try_start(); });
  }
  error_.clear();
  gossip_ = std::move(*started);
  if (second_network_) apply_second_network();
  gossip_->set_seeds(seeds());
  for (const NodeId& node : cluster->removed_nodes) gossip_->forget(node);
  hooks_.started(*gossip_);
  remember_later();
}

void GossipMembership::on_cluster() {
  const std::optional<ClusterInfo>& cluster = context_.cluster;
  if (!gossip_ || !cluster) return try_start();
  if (const Status set = gossip_->set_keys(gossip_keys(cluster->gossip_keys)); !set) {
    log::error("worker", "cannot use the gossip keys from the managers error={}",
               set.error().message);
  }
  gossip_->set_seeds(seeds());
  for (const NodeId& node : cluster->removed_nodes) gossip_->forget(node);
}

void GossipMembership::relocate(const gossip::Location& location) {
  // If gossip could not bind the old address, it need not wait for its next attempt.
  if (!gossip_) return try_start();
  retry_timer_->cancel();
  const Status moved = gossip_->relocate(location);
  if (moved) return error_.clear();
  if (std::exchange(error_, moved.error().message) != moved.error().message) {
    log::error("worker", "cannot move gossip to a new address error={}", error_);
  }
  context_.wake_after(*retry_timer_, kRetry, [this, location] { relocate(location); });
}

void GossipMembership::set_second_network(std::optional<gossip::SecondNetwork> network) {
  if (network == second_network_) return;
  second_network_ = std::move(network);
  apply_second_network();
}

void GossipMembership::set_site_seeds(std::vector<HostPort> seeds) {
  if (seeds == site_seeds_) return;
  site_seeds_ = std::move(seeds);
  if (gossip_) gossip_->set_seeds(this->seeds());
}

void GossipMembership::apply_second_network() {
  if (!gossip_) return;
  const Status set = gossip_->set_second_network(second_network_);
  if (set) return;
  error_ = set.error().message;
  log::error("worker", "cannot gossip at the virtual address error={}", error_);
  context_.wake_after(*retry_timer_, kRetry, [this] {
    error_.clear();
    apply_second_network();
  });
}

// All managers may have moved by the next start, but probably not all other members.
void GossipMembership::remember_later() {
  context_.wake_after(*remember_timer_, kRememberInterval, [this] {
    remember_later();
    if (!gossip_) return;
    std::vector<HostPort> live = gossip_->remembered();
    if (live.empty() || live == remembered_) return;
    remembered_ = std::move(live);
    gossip_->set_seeds(seeds());
    hooks_.seeds_changed();
  });
}

std::vector<HostPort> GossipMembership::seeds() const {
  std::vector<HostPort> all = site_seeds_;
  const auto add = [&all](const HostPort& seed) {
    if (std::ranges::find(all, seed) == all.end()) all.push_back(seed);
  };
  if (context_.cluster) std::ranges::for_each(context_.cluster->gossip_seeds, add);
  std::ranges::for_each(remembered_, add);
  if (all.size() > gossip::Gossip::kMaxSeeds) all.resize(gossip::Gossip::kMaxSeeds);
  return all;
}

std::vector<HostPort> GossipMembership::moved_managers() const {
  std::vector<HostPort> out;
  const std::optional<ClusterInfo>& cluster = context_.cluster;
  if (!gossip_ || !cluster) return out;
  const std::vector<manager::Node>& managers = cluster->managers;
  for (const gossip::MemberInfo& member : gossip_->members()) {
    if (member.state != gossip::MemberState::kAlive) continue;
    if (const auto moved = moved_control_address(member, managers)) out.push_back(*moved);
  }
  return out;
}

void GossipMembership::add_counters(std::map<std::string, uint64_t>& out) const {
  if (!gossip_) return;
  const gossip::Counters counters = gossip_->counters();
  out["gossip_packets_sent_total"] = counters.packets_sent;
  out["gossip_packets_received_total"] = counters.packets_received;
  out["gossip_suspicions_total"] = counters.suspicions;
  out["gossip_failures_total"] = counters.failures;
  out["gossip_stalls_total"] = counters.stalls;
  out["gossip_suspicions_lapsed_total"] = counters.suspicions_lapsed;
  out["gossip_isolations_total"] = counters.isolations;
  out["gossip_entries_refused_total"] = counters.entries_refused;
  out["gossip_members_digest"] = counters.members_digest;
  out["gossip_tables_digest"] = counters.tables_digest;
  for (size_t i = 1; i < counters.dropped.size(); ++i) {
    const std::string reason(gossip::to_string(static_cast<gossip::DropReason>(i)));
    out["gossip_dropped_" + reason + "_total"] = counters.dropped[i];
  }
}

std::optional<Instant> GossipMembership::heard(const NodeId& node) const {
  if (node == context_.self) return context_.ports.clock.now();
  return gossip_ ? gossip_->heard(node) : std::nullopt;
}

std::optional<Instant> GossipMembership::heard(const HostPort& control) const {
  if (!context_.cluster) return std::nullopt;
  for (const manager::Node& manager : context_.cluster->managers) {
    if (manager.addresses.control == control) return heard(manager.id);
  }
  return std::nullopt;
}

void GossipMembership::send_note(const NodeId& to, Bytes body, bool every_route) {
  if (to == context_.self) return observer_.on_note(to, body);
  if (gossip_) gossip_->send_note(to, std::move(body), every_route);
}

void GossipMembership::ping(const std::vector<NodeId>& nodes) {
  if (gossip_) gossip_->ping(nodes);
}

void GossipMembership::check_address(const NodeId& node, const HostPort& address) {
  if (gossip_) gossip_->check_address(node, address);
}

std::optional<Instant> GossipMembership::answered_at(const NodeId& node,
                                                     const HostPort& address) const {
  return gossip_ ? gossip_->answered_at(node, address) : std::nullopt;
}

uint64_t GossipMembership::probes_received() const {
  return gossip_ ? gossip_->probes_received() : 0;
}

}  // namespace shoal::worker
