#include "api/docker/cluster/swarm_input.h"

#include <algorithm>
#include <limits>

#include "api/docker/cluster/common.h"
#include "api/view/swarm_view.h"
#include "base/types/ip.h"
#include "base/types/strings.h"

namespace shoal::api::docker {
namespace {

constexpr std::string_view kDefaultClusterPort = "2377";

// Rounds up, so that a short duration is refused by the backend and does not read as "unchanged".
uint64_t whole_units(const JsonInput& nanoseconds, Duration unit) {
  const uint64_t value = nanoseconds.uint64();
  const auto size = static_cast<uint64_t>(unit.count());
  return value / size + (value % size == 0 ? 0 : 1);
}

void read_raft_config(const JsonInput& in, common::ClusterSettings& out) {
  if (const uint64_t entries = in["SnapshotInterval"].uint64(); entries != 0) {
    out.set_snapshot_interval(entries);
  }
  if (const uint64_t entries = in["LogEntriesForSlowFollowers"].uint64(); entries != 0) {
    out.set_kept_log_entries(entries);
  }
  if (in["KeepOldSnapshots"].uint64() != 0) {
    in["KeepOldSnapshots"].reject("Shoal keeps no old snapshots; use `shoal backup` instead");
  }
  // Swarm's managers take ElectionTick and HeartbeatTick from daemon.json, and ignore the spec's.
}

void read_ca_config(const JsonInput& in, SwarmSpec& out) {
  out.cert_expiry_seconds = whole_units(in["NodeCertExpiry"], std::chrono::seconds(1));
  out.settings.set_force_rotate(in["ForceRotate"].uint64());
  for (const char* key : {"ExternalCAs", "SigningCACert", "SigningCAKey"}) {
    if (!in[key].has_value()) continue;
    in[key].reject("Shoal generates its own root CA; use `docker swarm ca --rotate` to replace it");
  }
}

struct HostAndPort {
  std::string host;  // an address or an interface, with brackets if it is an IPv6 address
  std::string port;
};

HostAndPort split_port(const std::string& text) {
  if (const Result<Ip> ip = Ip::parse(text)) return {ip->is_v6() ? "[" + text + "]" : text, ""};
  const size_t colon = text.rfind(':');
  if (colon == std::string::npos || text.ends_with(']')) return {text, ""};
  return {text.substr(0, colon), text.substr(colon + 1)};
}

}  // namespace

common::ClusterSettings SwarmSpec::applied_to(common::ClusterSettings current) const {
  if (has_labels) current.clear_labels();
  current.MergeFrom(settings);
  return current;
}

SwarmSpec read_swarm_spec(const JsonInput& in) {
  SwarmSpec out;
  if (const std::string name = in["Name"].string(); !name.empty() && name != cli::kSwarmName) {
    in["Name"].reject("swarm spec must be named \"default\"");
  }
  out.has_labels = in["Labels"].present();
  read_string_map(in["Labels"], *out.settings.mutable_labels());
  if (const JsonInput limit = in["Orchestration"]["TaskHistoryRetentionLimit"]; limit.present()) {
    out.settings.set_task_history(limit.uint32());
  }
  read_raft_config(in["Raft"], out.settings);
  out.heartbeat_ms = static_cast<uint32_t>(std::min<uint64_t>(
      whole_units(in["Dispatcher"]["HeartbeatPeriod"], std::chrono::milliseconds(1)),
      std::numeric_limits<uint32_t>::max()));
  read_ca_config(in["CAConfig"], out);
  if (const JsonInput driver = in["TaskDefaults"]["LogDriver"]; driver.has_value()) {
    driver.reject("a default log driver is not supported; set the log options of each service");
  }
  if (const JsonInput autolock = in["EncryptionConfig"]["AutoLockManagers"]; autolock.present()) {
    out.autolock = autolock.boolean();
  }
  return out;
}

common::Availability read_availability(const JsonInput& in) {
  const std::string text = to_lowercase(in.string());
  if (text == "pause") return common::AVAILABILITY_PAUSE;
  if (text == "drain") return common::AVAILABILITY_DRAIN;
  if (!text.empty() && text != "active") in.reject("expected active, pause or drain");
  return common::AVAILABILITY_ACTIVE;
}

NodeAddressFlags translate_addresses(const std::string& advertise, const std::string& listen) {
  auto [listen_host, listen_port] = split_port(listen);
  auto [host, port] = split_port(advertise);
  const bool everywhere = listen_host.empty() || listen_host == "0.0.0.0" || listen_host == "[::]";
  if (listen_port.empty()) listen_port = kDefaultClusterPort;
  // Clients send the default even if the user gave none.
  if (everywhere && listen_port == kDefaultClusterPort) return {advertise, ""};
  if (host.empty() && !everywhere) host = listen_host;
  if (port.empty()) port = listen_port;
  NodeAddressFlags out{host + ":" + port, ""};
  if (everywhere && port == listen_port) return out;
  out.listen = (listen_host.empty() ? "0.0.0.0" : listen_host) + ":" + listen_port;
  return out;
}

}  // namespace shoal::api::docker
