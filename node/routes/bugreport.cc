#include "node/routes/bugreport.h"

#include <mutex>

#include "base/codec/unicode.h"
#include "base/runtime/log_output.h"
#include "base/version/version.h"
#include "proto/bugreport.pb.h"

namespace shoal::node {
namespace {

using Setting = diagnose::CollectReportResponse::Setting;

std::mutex recorded_mutex;
std::string recorded_settings;  // a serialized CollectReportResponse

void add_value(Setting& out, const std::string& value) { out.add_values(escape_line(value)); }
void add_value(Setting& out, bool value) { out.add_values(value ? "true" : "false"); }
void add_value(Setting& out, uint32_t value) { out.add_values(std::to_string(value)); }
void add_value(Setting& out, const Ip& ip) { out.add_values(ip.str()); }
void add_value(Setting& out, const ZonedIp& ip) { add_value(out, ip.str()); }
void add_value(Setting& out, const Prefix& prefix) { out.add_values(prefix.str()); }
void add_value(Setting& out, const vxlan::PacketMark& mark) {
  out.add_values(std::to_string(mark.mark) + "/" + std::to_string(mark.mask));
}
void add_value(Setting& out, const worker::LocalPool& pool) {
  out.add_values("base=" + pool.base.str() + ",size=" + std::to_string(pool.length));
}
template <typename T>
void add_value(Setting& out, const std::vector<T>& values) {
  for (const T& value : values) add_value(out, value);
}
template <typename T>
void add_value(Setting& out, const std::optional<T>& value) {
  if (value) add_value(out, *value);
}

// The path of a mirror's URL may hold an access token.
std::vector<std::string> without_paths(std::vector<std::string> urls) {
  for (std::string& url : urls) url = url.substr(0, url.find('/', url.find("//") + 2));
  return urls;
}

std::vector<std::string> network_option_names(const Config& config) {
  std::vector<std::string> names;
  if (!config.default_network_opts) return names;
  for (const auto& [driver, options] : *config.default_network_opts) {
    for (const auto& [name, value] : options) names.push_back(name);
  }
  return names;
}

}  // namespace

// Each key is named here, so that a new key stays out of bug reports until someone has judged it.
void record_settings(const Paths& paths, const Config& started, const Config& current) {
  diagnose::CollectReportResponse out;
  const auto add = [&out](const char* key, const auto& value) {
    Setting setting;
    setting.set_key(key);
    add_value(setting, value);
    if (!setting.values().empty()) *out.add_settings() = std::move(setting);
  };
  add("state-dir", paths.state_dir);
  add("run-dir", paths.run_dir);
  add("socket", paths.socket);
  add("resolv-conf", paths.resolv_conf);
  add("containerd", paths.containerd);
  add("containers-dir", paths.containers_dir);
  add("group", started.group);
  add("readonly-group", started.readonly_group);
  add("docker-plugin-socket", started.docker_plugin_socket);
  add("dockerd-socket", started.dockerd_socket);
  add("log-format", started.log_format);
  add("metrics-addr", started.metrics_addr);
  add("ip-forward", started.ip_forward);
  add("allow-direct-routing", started.allow_direct_routing);
  add("bridge-accept-fwmark", started.bridge_accept_fwmark);
  add("data-plane-hold", current.data_plane_hold);
  add("encryption-rekey", started.encryption_rekey);
  add("detection-time", started.detection_time);
  add("bridge", started.bridge);
  add("bip", started.bip);
  add("bip6", started.bip6);
  add("fixed-cidr", started.fixed_cidr);
  add("fixed-cidr-v6", started.fixed_cidr_v6);
  add("default-gateway", started.default_gateway);
  add("default-gateway-v6", started.default_gateway_v6);
  add("mtu", started.mtu);
  add("icc", started.icc);
  add("ip-masq", started.ip_masq);
  add("ipv6", started.ipv6);
  add("ip", started.ip);
  add("insecure-registries", started.insecure_registries);
  add("registry-mirrors", without_paths(started.registry_mirrors));
  add("default-stop-timeout", started.default_stop_timeout);
  add("no-new-privileges", started.no_new_privileges);
  add("default-runtime", started.default_runtime);
  add("log-level", current.log_level);
  add("advertise-addr", current.advertise_addr);
  add("data-path-addr", current.data_path_addr);
  add("public-addr", current.public_addr);
  add("dns", current.dns);
  add("dns-search", current.dns_search);
  add("dns-opts", current.dns_opts);
  add("host-gateway-ips", current.host_gateway_ips);
  add("default-address-pools", current.default_address_pools);
  add("default-network-opts", network_option_names(current));
  add("gwbridge-subnets", current.gwbridge_subnets);
  const std::lock_guard lock(recorded_mutex);
  recorded_settings = out.SerializeAsString();
}

void add_bugreport_routes(api::BlockingRoutes& routes, const Paths& paths) {
  routes.routes().add_stream(rpc::kCollectReport, [run_dir = escape_line(paths.run_dir)](
                                                      const auto&, const api::StreamPtr& stream) {
    diagnose::CollectReportResponse report;
    {
      const std::lock_guard lock(recorded_mutex);
      report.ParseFromString(recorded_settings);
    }
    report.set_version(version_and_commit());
    report.set_run_dir(run_dir);
    report.set_log(log::recent_lines());
    stream->write(report, [stream] { stream->finish(ok_status()); });
  });
}

}  // namespace shoal::node
