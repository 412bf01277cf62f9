// Compares the keys that the daemon reads only at its start; see config.h.
#include "node/config/config.h"

namespace shoal::node {

std::vector<std::string> fixed_differences(const Config& running, const Config& wanted) {
  std::vector<std::string> out;
  if (running.state_dir != wanted.state_dir) out.emplace_back("state-dir");
  if (running.run_dir != wanted.run_dir) out.emplace_back("run-dir");
  if (running.socket != wanted.socket) out.emplace_back("socket");
  if (running.group != wanted.group) out.emplace_back("group");
  if (running.readonly_group != wanted.readonly_group) out.emplace_back("readonly-group");
  if (running.resolv_conf != wanted.resolv_conf) out.emplace_back("resolv-conf");
  if (running.containerd != wanted.containerd) out.emplace_back("containerd");
  if (running.containers_dir != wanted.containers_dir) out.emplace_back("containers-dir");
  if (running.log_format != wanted.log_format) out.emplace_back("log-format");
  if (running.metrics_addr != wanted.metrics_addr) out.emplace_back("metrics-addr");
  if (running.docker_plugin_socket != wanted.docker_plugin_socket) {
    out.emplace_back("docker-plugin-socket");
  }
  if (running.dockerd_socket != wanted.dockerd_socket) out.emplace_back("dockerd-socket");
  if (running.ip_forward != wanted.ip_forward) out.emplace_back("ip-forward");
  if (running.allow_direct_routing != wanted.allow_direct_routing) {
    out.emplace_back("allow-direct-routing");
  }
  if (running.bridge_accept_fwmark != wanted.bridge_accept_fwmark) {
    out.emplace_back("bridge-accept-fwmark");
  }
  if (running.encryption_rekey != wanted.encryption_rekey) out.emplace_back("encryption-rekey");
  if (running.data_plane_hold != wanted.data_plane_hold) out.emplace_back("data-plane-hold");
  if (running.detection_time != wanted.detection_time) out.emplace_back("detection-time");
  if (running.overlay_fast_path != wanted.overlay_fast_path) out.emplace_back("overlay-fast-path");
  if (running.bridge != wanted.bridge) out.emplace_back("bridge");
  if (running.bip != wanted.bip) out.emplace_back("bip");
  if (running.bip6 != wanted.bip6) out.emplace_back("bip6");
  if (running.fixed_cidr != wanted.fixed_cidr) out.emplace_back("fixed-cidr");
  if (running.fixed_cidr_v6 != wanted.fixed_cidr_v6) out.emplace_back("fixed-cidr-v6");
  if (running.default_gateway != wanted.default_gateway) out.emplace_back("default-gateway");
  if (running.default_gateway_v6 != wanted.default_gateway_v6)
    out.emplace_back("default-gateway-v6");
  if (running.mtu != wanted.mtu) out.emplace_back("mtu");
  if (running.icc != wanted.icc) out.emplace_back("icc");
  if (running.ip_masq != wanted.ip_masq) out.emplace_back("ip-masq");
  if (running.ipv6 != wanted.ipv6) out.emplace_back("ipv6");
  if (running.ip != wanted.ip) out.emplace_back("ip");
  if (running.insecure_registries != wanted.insecure_registries) {
    out.emplace_back("insecure-registries");
  }
  if (running.registry_mirrors != wanted.registry_mirrors) out.emplace_back("registry-mirrors");
  if (running.node_generic_resources != wanted.node_generic_resources) {
    out.emplace_back("node-generic-resources");
  }
  if (running.http_proxy != wanted.http_proxy || running.https_proxy != wanted.https_proxy ||
      running.no_proxy != wanted.no_proxy) {
    out.emplace_back("proxies");
  }
  if (running.log_driver != wanted.log_driver) out.emplace_back("log-driver");
  if (running.log_opts != wanted.log_opts) out.emplace_back("log-opts");
  if (running.default_ulimits != wanted.default_ulimits) out.emplace_back("default-ulimits");
  if (running.default_stop_timeout != wanted.default_stop_timeout) {
    out.emplace_back("default-stop-timeout");
  }
  if (running.no_new_privileges != wanted.no_new_privileges) out.emplace_back("no-new-privileges");
  if (running.runtimes != wanted.runtimes) out.emplace_back("runtimes");
  if (running.default_runtime != wanted.default_runtime) out.emplace_back("default-runtime");
  return out;
}

}  // namespace shoal::node
