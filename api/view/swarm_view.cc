#include "api/view/swarm_view.h"

#include "api/view/values.h"
#include "base/codec/text.h"
#include "base/types/time.h"
#include "model/objects.h"

namespace shoal::cli {
namespace {

Value swarm_spec_document(const control::InspectClusterResponse& cluster) {
  const common::ClusterSettings& settings = cluster.settings();
  const Duration heartbeat = std::chrono::milliseconds(cluster.dispatcher_heartbeat_ms());
  const Duration expiry = std::chrono::seconds(cluster.ca().cert_expiry_seconds());
  Value ca = Value::object({{"NodeCertExpiry", int64_t{expiry.count()}}});
  if (settings.force_rotate() != 0) ca.set("ForceRotate", settings.force_rotate());
  return Value::object(
      {{"Name", kSwarmName},
       {"Labels", map_value(settings.labels())},
       {"Orchestration", Value::object({{"TaskHistoryRetentionLimit", settings.task_history()}})},
       {"Raft", Value::object({{"SnapshotInterval", settings.snapshot_interval()},
                               {"KeepOldSnapshots", 0},
                               {"LogEntriesForSlowFollowers", settings.kept_log_entries()},
                               {"ElectionTick", kElectionTick},
                               {"HeartbeatTick", kHeartbeatTick}})},
       {"Dispatcher", Value::object({{"HeartbeatPeriod", int64_t{heartbeat.count()}}})},
       {"CAConfig", std::move(ca)},
       {"TaskDefaults", Value::object({})},
       {"EncryptionConfig", Value::object({{"AutoLockManagers", cluster.autolock()}})}});
}

std::string setting_duration(Duration left) {
  using namespace std::chrono_literals;
  std::string out;
  for (const auto& [unit, name] :
       {std::pair<Duration, const char*>(1h, "h"), {1min, "m"}, {1s, "s"}, {1ms, "ms"}}) {
    if (left >= unit) out += std::to_string(left / unit) + name;
    left %= unit;
  }
  return out.empty() ? "0s" : out;
}

}  // namespace

std::string membership_text(const control::StatusResponse& status) {
  switch (status.membership()) {
    case control::StatusResponse::ACTIVE:
      return "active";
    case control::StatusResponse::LOCKED:
      return "locked";
    case control::StatusResponse::PENDING:
      return "pending";
    default:
      return "inactive";
  }
}

Value tls_info_document(const control::InspectClusterResponse& cluster) {
  return Value::object({{"TrustRoot", cluster.ca().root_certificate()},
                        {"CertIssuerSubject", to_base64(as_bytes(cluster.root_subject()))},
                        {"CertIssuerPublicKey", to_base64(as_bytes(cluster.root_public_key()))}});
}

Value cluster_info_document(const control::InspectClusterResponse& cluster) {
  Value out = swarm_object(cluster.id(), cluster.version(), cluster.created_at(),
                           cluster.settings().updated_at());
  out.set("Spec", swarm_spec_document(cluster));
  out.set("TLSInfo", tls_info_document(cluster));
  out.set("RootRotationInProgress", !cluster.ca().next_root_certificate().empty());
  // SubnetSize applies to IPv4 only, so the IPv6 pool that every cluster has is left out.
  Value pools = Value::array();
  for (const std::string& pool : cluster.address_pools()) {
    if (pool.find(':') == std::string::npos) pools.push(pool);
  }
  out.set("DefaultAddrPool", std::move(pools));
  out.set("SubnetSize", cluster.mask_length_v4());
  out.set("DataPathPort", cluster.data_path_port());
  return out;
}

Value cluster_settings_document(const control::InspectClusterResponse& cluster,
                                const control::StatusResponse& status) {
  using std::chrono::seconds;
  const common::ClusterSettings& settings = cluster.settings();
  // The managers leave this default out, because Docker's updates send the settings back, and older
  // managers would refuse them.
  const Duration hold = settings.has_eviction_hold() ? Duration(settings.eviction_hold())
                                                     : manager::kDefaultEvictionHold;
  const Duration heartbeat = std::chrono::milliseconds(cluster.dispatcher_heartbeat_ms());
  return Value::object(
      {{"Autolock", cluster.autolock()},
       {"CertExpiry", setting_duration(seconds(cluster.ca().cert_expiry_seconds()))},
       {"CertGrace", setting_duration(seconds(cluster.ca().cert_grace_seconds()))},
       {"DataPathPort", cluster.data_path_port()},
       {"DefaultAddrPool", list_value(cluster.address_pools())},
       {"DefaultAddrPoolMaskLength", cluster.mask_length_v4()},
       {"DispatcherHeartbeat", setting_duration(heartbeat)},
       {"EncryptByDefault", status.encrypt_by_default()},
       {"EvictionHold", setting_duration(hold)},
       {"Labels", map_value(settings.labels())},
       {"LogEntriesForSlowFollowers", settings.kept_log_entries()},
       {"SnapshotInterval", settings.snapshot_interval()},
       {"TaskHistoryLimit", settings.task_history()}});
}

Value docker_swarm_document(const control::InspectClusterResponse& cluster) {
  Value document = cluster_info_document(cluster);
  document.set("JoinTokens", Value::object({{"Worker", cluster.worker_token()},
                                            {"Manager", cluster.manager_token()}}));
  return document;
}

}  // namespace shoal::cli
