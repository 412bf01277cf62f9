#include <algorithm>

#include "manager/store/store.h"
#include "model/ipam/subnet_plan.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

constexpr size_t kSecretSize = 16;
constexpr size_t kGossipKeySize = 32;
constexpr size_t kUnlockKeySize = 32;
// New, sealing and old: a node that missed one rotation still understands and is understood.
constexpr size_t kRingSize = 3;
// Every manager holds all kept tasks in memory.
constexpr uint32_t kMaxTaskHistory = 1000;

// The second oldest of a full ring: all nodes got it a rotation ago. Of a shorter ring the oldest,
// which all have.
size_t primary_of(size_t keys) { return keys == kRingSize ? 1 : 0; }

Status check_secret(std::string_view secret) {
  if (secret.size() == kSecretSize) return ok_status();
  return invalid_argument("the secret of a join token must have 16 bytes, not " +
                          std::to_string(secret.size()));
}

Status check_unlock_key(std::string_view key) {
  if (key.empty() || key.size() == kUnlockKeySize) return ok_status();
  return invalid_argument("an unlock key must have 32 bytes, not " + std::to_string(key.size()));
}

Status check_key(const GossipKey& key) {
  if (key.key.size() == kGossipKeySize) return ok_status();
  return invalid_argument("a gossip key must have 32 bytes, not " + std::to_string(key.key.size()));
}

Status check_settings(const ClusterSettings& settings) {
  SHOAL_TRY(check_labels("cluster labels", settings.labels));
  if (settings.task_history > kMaxTaskHistory) {
    return invalid_argument("invalid task history limit: expected 0 to " +
                            std::to_string(kMaxTaskHistory));
  }
  const Duration hold = settings.eviction_hold.value_or(kDefaultEvictionHold);
  if (hold < Duration::zero() || hold > kMaxEvictionHold) {
    return invalid_argument("invalid eviction hold: expected 0s to 12h");
  }
  if (settings.snapshot_interval == uint64_t{0}) {
    return invalid_argument("the snapshot interval must be at least one raft entry");
  }
  return ok_status();
}

}  // namespace

Result<Store::Plan> Store::plan(const InitCluster& op, const Context& context) const {
  if (cluster_) {
    return already_exists("the cluster is already initialized: its ID is " + cluster_->id.str());
  }
  SHOAL_TRY(ClusterId::parse(op.cluster.id.str()));
  SHOAL_TRY(NodeId::parse(op.node.id.str()));
  SHOAL_TRY(check_pools(
      {op.cluster.address_pools, op.cluster.mask_length_v4, op.cluster.mask_length_v6}));
  SHOAL_TRY(check_secret(op.cluster.worker_secret));
  SHOAL_TRY(check_secret(op.cluster.manager_secret));
  SHOAL_TRY(check_unlock_key(op.cluster.unlock_key));
  if (op.cluster.worker_secret == op.cluster.manager_secret) {
    return invalid_argument("the worker and manager secrets must differ");
  }
  const GossipKeyRing& ring = op.cluster.gossip_keys;
  if (ring.keys.empty() || ring.keys.size() > kRingSize || ring.primary >= ring.keys.size()) {
    return invalid_argument("a new cluster needs 1 to 3 gossip keys, one of them primary");
  }
  for (const GossipKey& key : ring.keys) SHOAL_TRY(check_key(key));
  if (op.node.spec.role != Role::kManager) {
    return invalid_argument("the first node of a cluster must be a manager");
  }
  SHOAL_TRY(check_node_update(Node{}, op.node));

  Cluster cluster = op.cluster;
  cluster.created_at = context.now;
  cluster.version = context.index;
  Node node = op.node;
  node.created_at = context.now;
  node.version = context.index;
  return Plan{cluster, {{cluster, false}, {node, false}}};
}

Result<Store::Plan> Store::plan(const RotateJoinToken& op, const Context& context) const {
  SHOAL_TRY(check_secret(op.secret));
  Cluster after = *cluster_;
  std::string& secret = op.role == Role::kManager ? after.manager_secret : after.worker_secret;
  const std::string& other = op.role == Role::kManager ? after.worker_secret : after.manager_secret;
  if (op.secret == other) return invalid_argument("the worker and manager secrets must differ");
  secret = op.secret;
  after.version = context.index;
  return Plan{after, {{after, false}}};
}

Result<Store::Plan> Store::plan(const RotateGossipKey& op, const Context& context) const {
  SHOAL_TRY(check_key(op.key));
  Cluster after = *cluster_;
  GossipKeyRing& ring = after.gossip_keys;
  const auto same_id = std::find_if(ring.keys.begin(), ring.keys.end(),
                                    [&](const GossipKey& key) { return key.id == op.key.id; });
  if (same_id != ring.keys.end()) {
    if (*same_id == op.key) return Plan{*cluster_, {}};
    return conflict("gossip key ID " + std::to_string(op.key.id) + " is already in the key ring");
  }
  if (ring.keys.size() == kRingSize) ring.keys.erase(ring.keys.begin());
  ring.keys.push_back(op.key);
  ring.primary = primary_of(ring.keys.size());
  after.version = context.index;
  return Plan{after, {{after, false}}};
}

Result<Store::Plan> Store::plan(const SetUnlockKey& op, const Context& context) const {
  SHOAL_TRY(check_unlock_key(op.key));
  if (op.key == cluster_->unlock_key) return Plan{*cluster_, {}};
  Cluster after = *cluster_;
  after.unlock_key = op.key;
  after.version = context.index;
  return Plan{after, {{after, false}}};
}

Result<Store::Plan> Store::plan(const SetHeartbeat& op, const Context& context) const {
  SHOAL_TRY(check_heartbeat(op.period));
  if (op.period == cluster_->heartbeat_period) return Plan{*cluster_, {}};
  Cluster after = *cluster_;
  after.heartbeat_period = op.period;
  after.version = context.index;
  return Plan{after, {{after, false}}};
}

Result<Store::Plan> Store::plan(const StartCaRotation& op, const Context& context) const {
  if (cluster_->ca_rotation) return Plan{*cluster_, {}};
  if (op.old_root_certificate != cluster_->root_certificate) {
    return conflict("the root CA was replaced while this request was in progress: try again");
  }
  if (op.node_certificate_validity < Duration::zero()) {
    return invalid_argument("the validity of node certificates must be positive");
  }
  Cluster after = *cluster_;
  after.ca_rotation = op.rotation;
  if (op.node_certificate_validity != Duration::zero()) {
    after.node_certificate_validity = op.node_certificate_validity;
  }
  after.version = context.index;
  return Plan{after, {{after, false}}};
}

Result<Store::Plan> Store::plan(const FinishCaRotation& op, const Context& context) const {
  if (op.new_root_certificate == cluster_->root_certificate) return Plan{*cluster_, {}};
  Cluster after = *cluster_;
  if (!after.ca_rotation || after.ca_rotation->root_certificate != op.new_root_certificate) {
    return conflict("no rotation to this root CA is in progress");
  }
  SHOAL_TRY(check_secret(op.worker_secret));
  SHOAL_TRY(check_secret(op.manager_secret));
  if (op.worker_secret == op.manager_secret) {
    return invalid_argument("the worker and manager secrets must differ");
  }
  after.root_certificate = after.ca_rotation->root_certificate;
  after.root_key = after.ca_rotation->root_key;
  after.ca_rotation.reset();
  after.worker_secret = op.worker_secret;
  after.manager_secret = op.manager_secret;
  after.version = context.index;
  return Plan{after, {{after, false}}};
}

Result<Store::Plan> Store::plan(const SetCertificateGrace& op, const Context& context) const {
  if (op.period < Duration::zero()) {
    return invalid_argument("the grace period for expired certificates must not be negative");
  }
  if (op.period == cluster_->certificate_grace) return Plan{*cluster_, {}};
  Cluster after = *cluster_;
  after.certificate_grace = op.period;
  after.version = context.index;
  return Plan{after, {{after, false}}};
}

Result<Store::Plan> Store::plan(const RaiseClusterVersion& op, const Context& context) const {
  if (op.version <= cluster_->cluster_version) return Plan{*cluster_, {}};
  // An older node may have joined since the proposal.
  if (!outdated_nodes(nodes(), op.version).empty()) {
    return conflict("cannot raise the cluster version, because a node runs an older release");
  }
  Cluster after = *cluster_;
  after.cluster_version = op.version;
  after.version = context.index;
  return Plan{after, {{after, false}}};
}

Result<Store::Plan> Store::plan(const SetClusterSettings& op, const Context& context) const {
  SHOAL_TRY(check_sequence(op.expected_version, cluster_->version, "the cluster"));
  SHOAL_TRY(check_settings(op.settings));
  Cluster after = *cluster_;
  if (op.heartbeat_period != Duration::zero()) {
    SHOAL_TRY(check_heartbeat(op.heartbeat_period));
    after.heartbeat_period = op.heartbeat_period;
  }
  if (op.node_certificate_validity < Duration::zero()) {
    return invalid_argument("the validity of node certificates must be positive");
  }
  if (op.node_certificate_validity != Duration::zero()) {
    after.node_certificate_validity = op.node_certificate_validity;
  }
  after.settings = op.settings;
  if (!op.settings.eviction_hold) after.settings.eviction_hold = cluster_->settings.eviction_hold;
  if (op.settings.encrypt_by_default) {
    after.encrypt_by_default = *op.settings.encrypt_by_default;
  } else {
    after.settings.encrypt_by_default = cluster_->settings.encrypt_by_default;
  }
  after.settings.updated_at = context.now;
  after.version = context.index;
  return Plan{after, {{after, false}}};
}

}  // namespace shoal::manager
