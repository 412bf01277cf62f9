#include "manager/gossip_key_rotation.h"

#include <utility>

#include "base/runtime/log.h"
#include "manager/control/commands.h"

namespace shoal::manager {
namespace {

// A node that gossip has heard within this time is running, whatever the store says.
constexpr Duration kRunningIfHeardWithin = std::chrono::seconds(10);

}  // namespace

// Counted from the cluster's creation, so that a change of leader does not restart it.
int64_t GossipKeyRotation::slot() const {
  const Cluster* cluster = replica_.store().cluster();
  return cluster == nullptr ? 0 : (clock_.wall() - cluster->created_at) / kGossipKeyLife;
}

void GossipKeyRotation::store_changed() {
  const Cluster* cluster = replica_.store().cluster();
  if (cluster == nullptr || cluster->gossip_keys.keys.empty()) return;
  const uint64_t newest = cluster->gossip_keys.keys.back().id;
  if (std::exchange(newest_key_, newest) != newest) seen_slot_ = slot();
}

void GossipKeyRotation::stop_waiting() {
  pacer_ = {};
  health_.clear();
}

// A node that is switched off gets the current keys when it reconnects.
std::vector<NodeId> GossipKeyRotation::running_nodes_without_keys() {
  std::vector<NodeId> running;
  std::vector<NodeId> not_ready;
  for (const Node* node : replica_.store().nodes()) {
    if (dispatcher_.confirmed_gossip_key(node->id) == newest_key_) continue;
    const auto heard = life_signs_ != nullptr ? life_signs_->heard(node->id) : std::nullopt;
    const bool gossips = heard && clock_.now() - *heard < kRunningIfHeardWithin;
    // A witness is asked only once in each heartbeat period.
    const auto report = life_signs_ != nullptr ? life_signs_->witnessed(node->id) : std::nullopt;
    const bool witnessed = report && !report->kept_until &&
                           clock_.now() - report->when <
                               replica_.store().cluster()->heartbeat_period * kMissedHeartbeats;
    const bool ready = node->status.state == NodeState::kReady;
    if (ready || gossips || witnessed) running.push_back(node->id);
    if (!ready) not_ready.push_back(node->id);
  }
  if (life_signs_ != nullptr && !not_ready.empty()) life_signs_->ask(not_ready);
  return running;
}

void GossipKeyRotation::tick() {
  const Store& store = replica_.store();
  // The dispatcher leads once the store holds everything that earlier leaders committed.
  if (store.cluster() == nullptr || !dispatcher_.leading() || proposing_) return;
  if (slot() <= seen_slot_ && !control::has_exposed_gossip_key(*store.cluster()))
    return stop_waiting();
  const std::vector<NodeId> behind = running_nodes_without_keys();
  if (pacer_.may_rotate(behind.empty(), clock_.now())) return rotate();
  if (behind.empty() || !pacer_.is_delayed(clock_.now())) return health_.clear();
  health_.raise({Code::kGossipKeyRotationDelayed,
                 "the gossip keys cannot be rotated, because node " + store.node_name(behind[0]) +
                     " is running but has not confirmed the current keys",
                 "restore that node's connection to the managers, or stop it. After 10 minutes the "
                 "keys are rotated anyway, and the node drops out of gossip until it reconnects"});
}

void GossipKeyRotation::rotate() {
  health_.clear();
  proposing_ = true;
  change(
      replica_,
      [&replica = replica_] {
        return control::rotate_gossip_key(replica.store(), {replica.wall(), replica.rng()});
      },
      [this, alive = lifetime_.watch()](const Result<Answer>& answer) {
        if (alive.ended()) return;
        proposing_ = false;
        if (answer.ok()) {
          log::info("manager", "rotated the gossip keys newest={}", newest_key_);
        } else {
          log::warn("manager", "cannot rotate the gossip key, retrying error={}",
                    answer.error().message);
        }
      });
}

}  // namespace shoal::manager
