// Config: what a configuration file says, checked. Pure.
//
// Keys are those of Docker's daemon.json where Docker has the thing, and shoald's flags without
// their dashes. A key that is not known, or is not of the dialect, is an error that names the
// nearest one: a mistyped key must not be a default without a word. What else a daemon.json may
// hold is in docker_keys.h; there an empty string means that nothing is given.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/types/ip.h"
#include "base/types/zoned_ip.h"
#include "containers/host/oci_runtime.h"
#include "containers/spec/container_defaults.h"
#include "model/objects.h"
#include "node/config/document.h"
#include "vxlan/filter/host_table.h"
#include "worker/host/local/pools.h"

namespace shoal::node {

enum class Dialect { kShoal, kDocker };

inline constexpr size_t kMaxPools = 256;
inline constexpr size_t kMaxUpstreams = 16;

// An absent value was not given.
struct Config {
  // Read at the start only.
  std::optional<std::string> state_dir;
  std::optional<std::string> run_dir;
  std::optional<std::string> socket;
  std::optional<std::string> group;           // may use the socket; empty: only root
  std::optional<std::string> readonly_group;  // likewise, for the read-only Docker socket
  std::optional<std::string> resolv_conf;
  std::optional<std::string> containerd;
  std::optional<std::string> containers_dir;
  std::optional<std::string> log_format;    // text or json
  std::optional<std::string> metrics_addr;  // valid for parse_metrics_addr()
  // The socket of the plugin for dockerd; empty: no plugin.
  std::optional<std::string> docker_plugin_socket;
  std::optional<std::string> dockerd_socket;  // dockerd's API; absent: the plugin finds it
  std::optional<bool> ip_forward;             // false: shoald never turns forwarding on
  // Published ports are reached at endpoints' own addresses too, on every bridge.
  std::optional<bool> allow_direct_routing;
  // Packets with it reach endpoints of every bridge, published or not.
  std::optional<vxlan::PacketMark> bridge_accept_fwmark;
  // Seconds from one change of the keys between two nodes to the next.
  std::optional<uint32_t> encryption_rekey;
  // Seconds for which the data plane process works without the daemon.
  std::optional<uint32_t> data_plane_hold;
  // Seconds in which this host misses another that is lost, about.
  std::optional<uint32_t> detection_time;
  std::optional<bool> overlay_fast_path;  // Established TCP connections on overlays use eBPF.
  // The default bridge's (default_bridge.h).
  std::optional<std::string> bridge;  // "none": there is none
  std::optional<Prefix> bip, bip6;
  std::optional<Prefix> fixed_cidr, fixed_cidr_v6;
  std::optional<Ip> default_gateway, default_gateway_v6;
  std::optional<uint32_t> mtu;
  std::optional<bool> icc, ip_masq, ipv6;
  std::optional<Ip> ip;
  // Registries that may use plain HTTP or an unverified certificate: "HOST", "HOST:PORT" or a
  // subnet such as "10.0.0.0/8". Hosts are in lower case, and an IPv6 host is in brackets.
  std::vector<std::string> insecure_registries;
  // Mirrors of Docker Hub, in order: "http[s]://HOST[:PORT][/PATH]" without a trailing slash.
  std::vector<std::string> registry_mirrors;
  manager::GenericResources node_generic_resources;
  // The proxies for registries. The daemon exports them as HTTP_PROXY, HTTPS_PROXY and NO_PROXY.
  std::optional<std::string> http_proxy, https_proxy, no_proxy;
  std::optional<worker::DefaultUlimits> default_ulimits;
  std::optional<uint32_t> default_stop_timeout;  // seconds
  std::optional<std::string> log_driver;         // the default of containers
  std::optional<std::map<std::string, std::string>> log_opts;
  std::optional<bool> no_new_privileges;  // the default of containers
  worker::OciRuntimes runtimes;
  std::optional<std::string> default_runtime;
  // runc replaces a default that cannot run on this host. 0.3.0 ignored the key in a daemon.json.
  bool default_runtime_is_optional = false;

  // Read again on SIGHUP.
  std::optional<std::string> log_level;  // debug, info, warn, error
  manager::Labels labels;                // the engine's
  // An IP address or an interface. A new value replaces the address that init or join chose.
  std::optional<std::string> advertise_addr, data_path_addr;
  // An IP address or a DNS name at which workers at other sites reach this manager.
  std::optional<std::string> public_addr;
  // Upstreams, instead of resolv.conf's.
  std::optional<std::vector<ZonedIp>> dns;
  // Of resolv.conf in namespaces whose endpoints ask for none.
  std::optional<std::vector<std::string>> dns_search, dns_opts;
  std::optional<std::vector<Ip>> host_gateway_ips;  // one of a family at most
  // For networks made from then on.
  std::optional<std::vector<worker::LocalPool>> default_address_pools;
  std::optional<std::map<std::string, std::map<std::string, std::string>>> default_network_opts;
  std::optional<std::vector<Prefix>> gwbridge_subnets;  // one of a family at most

  std::vector<std::string> notes;            // One warning for each setting that has no effect.
  std::vector<std::string> health_warnings;  // The notes about settings that dockerd would apply.

  friend bool operator==(const Config&, const Config&) = default;
};

// kInvalidArgument: the line, where it is known, the key and what is wrong with it.
Result<Config> interpret(const Table& root, Dialect dialect);

// Parses "HOST:PORT", where HOST is an IP address, "localhost", or empty for all IPv4 addresses.
// An empty text turns the metrics off, and gives no address.
Result<std::optional<HostPort>> parse_metrics_addr(std::string_view text);

// Keys read at the start only that differ, by name.
std::vector<std::string> fixed_differences(const Config& running, const Config& wanted);

}  // namespace shoal::node
