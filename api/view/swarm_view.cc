#include "api/view/swarm_view.h"

#include <algorithm>

#include "api/view/container_settings.h"
#include "base/codec/text.h"

namespace shoal::api::docker {
namespace {

Value swarm_spec_document(const control::InspectClusterResponse& cluster) {
  const common::ClusterSettings& settings = cluster.settings();
  const Duration heartbeat = std::chrono::milliseconds(cluster.dispatcher_heartbeat_ms());
  const Duration expiry = std::chrono::seconds(cluster.ca().cert_expiry_seconds());
  Value ca = Value::object({{"NodeCertExpiry", int64_t{expiry.count()}}});
  if (settings.force_rotate() != 0) ca.set("ForceRotate", settings.force_rotate());
  return Value::object(
      {{"Name", kSwarmName},
       {"Labels", cli::map_value(settings.labels())},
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

Value swarm_ipam_document(const google::protobuf::RepeatedPtrField<common::Subnet>& subnets) {
  Value ipam = Value::object({{"Driver", Value::object({{"Name", "default"}})}});
  Value configs = Value::array();
  for (const common::Subnet& subnet : subnets) {
    Value config = Value::object({{"Subnet", subnet.subnet()}});
    if (!subnet.ip_range().empty()) config.set("Range", subnet.ip_range());
    if (!subnet.gateway().empty()) config.set("Gateway", subnet.gateway());
    configs.push(std::move(config));
  }
  if (!subnets.empty()) ipam.set("Configs", std::move(configs));
  return ipam;
}

}  // namespace

Value swarm_object(const std::string& id, uint64_t version, int64_t created_at,
                   int64_t updated_at) {
  return Value::object({{"ID", id},
                        {"Version", Value::object({{"Index", version}})},
                        {"CreatedAt", to_rfc3339({created_at})},
                        {"UpdatedAt", to_rfc3339({std::max(created_at, updated_at)})}});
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

Value network_options(const common::Network& network) {
  std::map<std::string, std::string> options(network.spec().options().begin(),
                                             network.spec().options().end());
  if (network.vni() != 0) {
    options["com.docker.network.driver.overlay.vxlanid_list"] = std::to_string(network.vni());
  }
  return cli::map_value(options);
}

Value swarm_network_document(const common::Network& network) {
  const common::NetworkSpec& spec = network.spec();
  Value driver = Value::object({{"Name", spec.driver()}});
  if (!spec.options().empty()) driver.set("Options", cli::map_value(spec.options()));
  const std::string& name = network.removed_name().empty() ? spec.name() : network.removed_name();
  Value asked = Value::object({{"Name", name},
                               {"Labels", cli::map_value(spec.labels())},
                               {"DriverConfiguration", std::move(driver)}});
  if (spec.ipv6()) asked.set("IPv6Enabled", true);
  if (spec.internal()) asked.set("Internal", true);
  if (spec.attachable()) asked.set("Attachable", true);
  if (spec.ingress()) asked.set("Ingress", true);
  asked.set("IPAMOptions", swarm_ipam_document(spec.subnets()));
  asked.set("Scope", "swarm");

  Value out =
      swarm_object(network.id(), network.version(), network.created_at(), network.updated_at());
  out.set("Spec", std::move(asked));
  out.set("DriverState",
          Value::object({{"Name", spec.driver()}, {"Options", network_options(network)}}));
  out.set("IPAMOptions", swarm_ipam_document(network.subnets()));
  return out;
}

Value docker_volume_document(const containers::Volume& volume) {
  const auto map_or_null = [](const auto& map) {
    return map.empty() ? Value() : cli::map_value(map);
  };
  return Value::object({{"CreatedAt", to_rfc3339({volume.created_at()})},
                        {"Driver", "local"},
                        {"Labels", map_or_null(volume.labels())},
                        {"Mountpoint", volume.path()},
                        {"Name", volume.name()},
                        {"Options", map_or_null(volume.options())},
                        {"Scope", "local"}});
}

}  // namespace shoal::api::docker
