#include "node/config/config.h"

#include <algorithm>
#include <array>
#include <functional>
#include <iterator>

#include "base/codec/nearest.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/ipam/subnet_index.h"
#include "model/rules/rules.h"
#include "node/address/addresses.h"
#include "node/config/address_pools.h"
#include "node/config/default_bridge.h"
#include "node/config/docker_keys.h"
#include "node/config/docker_values.h"
#include "node/config/engine_description.h"
#include "node/config/oci_runtimes.h"
#include "node/config/registries.h"
#include "node/config/runtime_keys.h"
#include "node/config/value_errors.h"
#include "worker/dns/policy/forwarder.h"
#include "worker/host/drivers/bridge_options.h"
#include "worker/sandbox/naming/space_names.h"

namespace shoal::node {
namespace {

// Seconds. Keys are held half as long again as they are used, which is the time that a lost
// handshake has to be repeated; who holds them for an hour could as well hold them for ever.
constexpr int64_t kLeastRekey = 2;
constexpr int64_t kMostRekey = 3600;
constexpr int64_t kMinHold = 5;  // The daemon renews the hold time every second.
constexpr int64_t kMaxHold = 86400;
// Seconds. Below, who is only busy is taken for dead; beyond, names and ports lead to the dead.
constexpr int64_t kLeastDetection = 1;
constexpr int64_t kMostDetection = 60;

Result<std::string> path_of(const Value& value, std::string_view key) {
  auto path = SHOAL_TRY(as<std::string>(value, key, "a string"));
  if (path.empty() || path.front() != '/') return wrong(value, key, "must be an absolute path");
  if (path.find('\0') != std::string::npos) return wrong(value, key, "must not contain a NUL byte");
  return path;
}

Result<std::string> path_or_empty_of(const Value& value, std::string_view key) {
  if (is_empty_text(value)) return std::string();
  return path_of(value, key);
}

Result<std::string> group_of(const Value& value, std::string_view key) {
  auto group = SHOAL_TRY(as<std::string>(value, key, "a string"));
  if (group.find('\0') != std::string::npos)
    return wrong(value, key, "must not contain a NUL byte");
  return group;
}

// The node checks later whether the interface exists, because it may appear after the start.
Result<std::string> address_or_interface_of(const Value& value, std::string_view key) {
  constexpr size_t kMaxInterfaceName = 15;
  auto text = SHOAL_TRY(as<std::string>(value, key, "a string"));
  const bool name = !text.empty() && text.size() <= kMaxInterfaceName &&
                    std::all_of(text.begin(), text.end(),
                                [](char c) { return c > ' ' && c <= '~' && c != ':' && c != '/'; });
  if (name || Ip::parse(text).ok()) return text;
  return wrong(value, key, "expected an IP address or an interface name, without a port");
}

Result<std::string> advertised_of(const Value& value, std::string_view key) {
  auto text = SHOAL_TRY(as<std::string>(value, key, "a string"));
  if (is_dns_name(text)) return text;
  return address_or_interface_of(value, key);
}

Result<std::string> public_address_of(const Value& value, std::string_view key) {
  auto text = SHOAL_TRY(as<std::string>(value, key, "a string"));
  if (is_dns_name(text) || choose_address({}, text, key)) return text;
  return wrong(value, key, "expected a reachable IP address or a full DNS name, without a port");
}

Result<std::string> level_of(const Value& value, std::string_view key) {
  constexpr std::array<std::string_view, 4> kLevels = {"debug", "info", "warn", "error"};
  auto level = to_lowercase(SHOAL_TRY(as<std::string>(value, key, "a string")));
  if (std::find(kLevels.begin(), kLevels.end(), level) != kLevels.end()) return level;
  return wrong(value, key,
               "invalid level " + told(level) + ": expected debug, info, warn or error");
}

Result<std::string> log_format_of(const Value& value, std::string_view key) {
  auto format = SHOAL_TRY(as<std::string>(value, key, "a string"));
  if (format == "text" || format == "json") return format;
  return wrong(value, key, "invalid format " + told(format) + ": expected text or json");
}

Result<std::string> metrics_addr_of(const Value& value, std::string_view key) {
  auto text = SHOAL_TRY(as<std::string>(value, key, "a string"));
  const auto address = parse_metrics_addr(text);
  if (!address) return wrong(value, key, address.error().message);
  return text;
}

Result<std::string> bridge_of(const Value& value, std::string_view key) {
  auto name = SHOAL_TRY(as<std::string>(value, key, "\"none\""));
  if (name == "none") return name;
  return wrong(value, key,
               "the only valid value is \"none\", which disables the default bridge: shoald "
               "creates its own bridge and cannot use an existing one");
}

// As Docker's: decimal, or after 0x, 0o, 0b or 0 in that base.
std::optional<uint32_t> word_of(std::string_view text) {
  int base = 10;
  if (text.size() > 1 && text.front() == '0') {
    const char kind = static_cast<char>(text[1] | 0x20);  // in lower case; digits stay
    base = kind == 'x' ? 16 : kind == 'b' ? 2 : 8;
    text.remove_prefix(kind == 'x' || kind == 'b' || kind == 'o' ? 2 : 1);
  }
  return parse_number<uint32_t>(text, base);
}

Result<vxlan::PacketMark> mark_of(const Value& value, std::string_view key) {
  constexpr std::string_view kForm = "MARK or MARK/MASK, such as \"0x1\" or \"0x1/0x3\"";
  const auto text = SHOAL_TRY(as<std::string>(value, key, kForm));
  const size_t slash = text.find('/');
  const auto mark = word_of(std::string_view(text).substr(0, slash));
  const auto mask =
      slash == text.npos ? UINT32_MAX : word_of(std::string_view(text).substr(slash + 1));
  if (!mark || !mask) {
    return wrong(value, key,
                 told(text) + " is not a firewall mark: expected " + std::string(kForm) +
                     ", with at most 32 bits each");
  }
  if (*mark == 0) {
    return wrong(value, key,
                 told(text) + " would accept unmarked packets: choose a mark other than 0");
  }
  if ((*mark & ~*mask) == 0) return vxlan::PacketMark{*mark, *mask};
  return wrong(value, key,
               told(text) + " matches nothing: the mark has bits that are not in the mask");
}

template <Family family>
Result<Prefix> prefix_of(const Value& value, std::string_view key) {
  const char* const example = family == Family::kV4
                                  ? "an IPv4 address in CIDR notation, such as \"192.168.1.5/24\""
                                  : "an IPv6 address in CIDR notation, such as \"fd00:1::5/64\"";
  const auto text = SHOAL_TRY(as<std::string>(value, key, example));
  const Result<Prefix> prefix = Prefix::parse(text);
  if (prefix && prefix->ip.family() == family) return *prefix;
  return wrong(value, key, "invalid value " + told(text) + ": expected " + example);
}

Result<Ip> address_of(const Value& value, std::string_view key) {
  const auto text = SHOAL_TRY(as<std::string>(value, key, "an IP address"));
  const Result<Ip> ip = Ip::parse(text);
  if (ip && !ip->is_multicast()) return *ip;
  return wrong(value, key, told(text) + " is not a unicast IP address");
}

template <Family family>
Result<Ip> gateway_of(const Value& value, std::string_view key) {
  const Ip ip = SHOAL_TRY(address_of(value, key));
  if (ip.family() == family) return ip;
  return wrong(value, key,
               ip.str() + " is not an " + (family == Family::kV4 ? "IPv4" : "IPv6") + " address");
}

Result<uint32_t> mtu_of(const Value& value, std::string_view key) {
  const auto mtu = SHOAL_TRY(as<int64_t>(value, key, "a number of bytes"));
  if (mtu >= 0 && mtu <= UINT16_MAX) return static_cast<uint32_t>(mtu);
  return wrong(value, key, "must be from 68 to 65535");
}

template <int64_t least, int64_t most>
Result<uint32_t> seconds_of(const Value& value, std::string_view key) {
  const auto seconds = SHOAL_TRY(as<int64_t>(value, key, "a number of seconds"));
  if (seconds >= least && seconds <= most) return static_cast<uint32_t>(seconds);
  return wrong(
      value, key,
      "must be from " + std::to_string(least) + " to " + std::to_string(most) + " seconds");
}

Result<std::vector<ZonedIp>> upstreams_of(const Value& value, std::string_view key) {
  const List list = SHOAL_TRY(as<List>(value, key, "a list of addresses"));
  if (list.size() > kMaxUpstreams) {
    return wrong(value, key,
                 "at most " + std::to_string(kMaxUpstreams) + " DNS servers are allowed");
  }
  std::vector<ZonedIp> out;
  for (const Value& each : list) {
    const auto text = SHOAL_TRY(as<std::string>(each, key, "a list of addresses"));
    const Result<ZonedIp> ip = ZonedIp::parse(text);
    if (!ip) return wrong(each, key, told(text) + " is not an IP address");
    if (ip->ip.is_unspecified())
      return wrong(each, key, told(text) + " cannot be the address of a DNS server");
    out.push_back(*ip);
  }
  return out;
}

Result<std::vector<Prefix>> gwbridge_subnets_of(const Value& value, std::string_view key) {
  std::vector<Prefix> out;
  for (const Value& each : SHOAL_TRY(as<List>(value, key, "a list of subnets"))) {
    const auto text = SHOAL_TRY(as<std::string>(each, key, "a list of subnets"));
    const Prefix subnet = SHOAL_TRY(subnet_of(each, key, text));
    const int longest = subnet.ip.bits() - 2;
    const int shortest = subnet.ip.is_v4() ? manager::kShortestV4 : manager::kShortestV6;
    if (subnet.length < shortest || subnet.length > longest) {
      return wrong(each, key,
                   told(text) + " must have a prefix length from " + std::to_string(shortest) +
                       " to " + std::to_string(longest));
    }
    for (const Prefix& other : out) {
      if (other.ip.family() != subnet.ip.family()) continue;
      return wrong(each, key, "at most one IPv4 and one IPv6 subnet are allowed");
    }
    out.push_back(subnet);
  }
  return out;
}

using NetworkOptions = std::map<std::string, std::map<std::string, std::string>>;

Result<NetworkOptions> network_options_of(const Value& value, std::string_view key) {
  const Table drivers = SHOAL_TRY(as<Table>(value, key, "a table of drivers"));
  NetworkOptions out;
  for (const auto& [driver, given] : drivers) {
    if (driver != "bridge") {
      return wrong(
          given, key,
          "default options are not supported for driver " + told(driver) + ", only for \"bridge\"");
    }
    auto& options = out[driver];
    for (const auto& [name, option] :
         SHOAL_TRY(as<Table>(given, key, "a table of options for " + driver))) {
      options[name] = SHOAL_TRY(
          as<std::string>(option, key, "a string for each option of " + driver + ", as with -o"));
    }
    const auto parsed = worker::parse_bridge_options(options);
    if (!parsed) return wrong(given, key, parsed.error().message);
  }
  return out;
}

struct Key {
  std::string_view name;
  bool docker = false;  // whether a daemon.json may hold it
  std::function<Status(const Value&, std::string_view, Config&)> take;
};

template <typename T>
Key key(std::string_view name, bool docker, std::optional<T> Config::*member,
        Result<T> (*read)(const Value&, std::string_view)) {
  return {name, docker, [member, read](const Value& value, std::string_view said, Config& out) {
            if (out.*member) {
              return Status(
                  wrong(value, said, "another key already sets this option: remove one of them"));
            }
            auto taken = read(value, said);
            if (!taken) return Status(taken.error());
            out.*member = std::move(*taken);
            return ok_status();
          }};
}

// For a list that is empty when its key is not given.
template <typename T>
Key list_key(std::string_view name, T Config::*member,
             Result<T> (*read)(const Value&, std::string_view)) {
  return {name, true, [member, read](const Value& value, std::string_view said, Config& out) {
            auto taken = read(value, said);
            if (!taken) return Status(taken.error());
            out.*member = std::move(*taken);
            return ok_status();
          }};
}

Result<std::vector<std::string>> words_of(const Value& value, std::string_view key) {
  std::vector<std::string> out;
  for (const Value& each : SHOAL_TRY(as<List>(value, key, "a list of strings"))) {
    out.push_back(SHOAL_TRY(as<std::string>(each, key, "a list of strings")));
  }
  return out;
}

Result<std::vector<Ip>> host_gateways_of(const Value& value, std::string_view key) {
  const List one(1, value);
  const List* const many = std::get_if<List>(&value.held);
  std::vector<Ip> out;
  for (const Value& each : many == nullptr ? one : *many) {
    const Ip ip = SHOAL_TRY(address_of(each, key));
    if (ip.is_unspecified())
      return wrong(each, key, ip.str() + " cannot be the address of this host");
    for (const Ip& other : out) {
      if (other.family() != ip.family()) continue;
      return wrong(each, key, "at most one IPv4 and one IPv6 address are allowed");
    }
    out.push_back(ip);
  }
  return out;
}

Result<std::vector<std::string>> search_of(const Value& value, std::string_view key) {
  manager::NameSettings names;
  names.search = SHOAL_TRY(words_of(value, key));
  const Status possible = worker::check_names(names, false);
  if (!possible) return wrong(value, key, possible.error().message);
  return names.search;
}

Result<std::vector<std::string>> dns_options_of(const Value& value, std::string_view key) {
  manager::NameSettings names;
  names.options = SHOAL_TRY(words_of(value, key));
  const Status possible = worker::check_names(names, false);
  if (!possible) return wrong(value, key, possible.error().message);
  return names.options;
}

Result<bool> flag_of(const Value& value, std::string_view name) {
  return as<bool>(value, name, "true or false");
}

const std::vector<Key>& keys() {
  static const std::vector<Key> all = {
      key("state-dir", false, &Config::state_dir, path_of),
      key("run-dir", false, &Config::run_dir, path_of),
      key("socket", false, &Config::socket, path_of),
      // In a daemon.json this key names dockerd's group, whose members must not gain access here.
      key("group", false, &Config::group, group_of),
      key("readonly-group", false, &Config::readonly_group, group_of),
      key("resolv-conf", true, &Config::resolv_conf, path_of),
      key("containerd", false, &Config::containerd, path_of),
      key("containers-dir", false, &Config::containers_dir, path_of),
      key("docker-plugin-socket", false, &Config::docker_plugin_socket, path_or_empty_of),
      key("dockerd-socket", false, &Config::dockerd_socket, path_of),
      key("ip-forward", true, &Config::ip_forward, flag_of),
      key("allow-direct-routing", true, &Config::allow_direct_routing, flag_of),
      key("bridge-accept-fwmark", true, &Config::bridge_accept_fwmark, mark_of),
      key("encryption-rekey", false, &Config::encryption_rekey,
          seconds_of<kLeastRekey, kMostRekey>),
      key("data-plane-hold", false, &Config::data_plane_hold, seconds_of<kMinHold, kMaxHold>),
      key("detection-time", false, &Config::detection_time,
          seconds_of<kLeastDetection, kMostDetection>),
      key("overlay-fast-path", false, &Config::overlay_fast_path, flag_of),
      key("bridge", true, &Config::bridge, bridge_of),
      key("bip", true, &Config::bip, prefix_of<Family::kV4>),
      key("bip6", true, &Config::bip6, prefix_of<Family::kV6>),
      key("fixed-cidr", true, &Config::fixed_cidr, prefix_of<Family::kV4>),
      key("fixed-cidr-v6", true, &Config::fixed_cidr_v6, prefix_of<Family::kV6>),
      key("default-gateway", true, &Config::default_gateway, gateway_of<Family::kV4>),
      key("default-gateway-v6", true, &Config::default_gateway_v6, gateway_of<Family::kV6>),
      key("mtu", true, &Config::mtu, mtu_of),
      key("icc", true, &Config::icc, flag_of),
      key("ip-masq", true, &Config::ip_masq, flag_of),
      key("ipv6", true, &Config::ipv6, flag_of),
      key("ip", true, &Config::ip, address_of),
      key("log-level", true, &Config::log_level, level_of),
      key("log-format", true, &Config::log_format, log_format_of),
      key("metrics-addr", true, &Config::metrics_addr, metrics_addr_of),
      key("advertise-addr", false, &Config::advertise_addr, advertised_of),
      key("public-addr", false, &Config::public_addr, public_address_of),
      key("data-path-addr", false, &Config::data_path_addr, address_or_interface_of),
      key("dns", true, &Config::dns, upstreams_of),
      key("dns-search", true, &Config::dns_search, search_of),
      key("dns-opts", true, &Config::dns_opts, dns_options_of),
      key("host-gateway-ip", true, &Config::host_gateway_ips, host_gateways_of),
      key("host-gateway-ips", true, &Config::host_gateway_ips, host_gateways_of),
      key("default-address-pools", true, &Config::default_address_pools, pools_of),
      key("default-network-opts", true, &Config::default_network_opts, network_options_of),
      key("gwbridge-subnets", false, &Config::gwbridge_subnets, gwbridge_subnets_of),
      list_key("insecure-registries", &Config::insecure_registries, insecure_registries_of),
      list_key("registry-mirrors", &Config::registry_mirrors, registry_mirrors_of),
      key("log-driver", true, &Config::log_driver, log_driver_of),
      key("log-opts", true, &Config::log_opts, log_opts_of),
      list_key("labels", &Config::labels, engine_labels_of),
      list_key("node-generic-resources", &Config::node_generic_resources, generic_resources_of),
      {"proxies", true, take_proxies},
      key("default-ulimits", true, &Config::default_ulimits, default_ulimits_of),
      key("default-stop-timeout", true, &Config::default_stop_timeout, seconds_of<0, INT32_MAX>),
      key("no-new-privileges", true, &Config::no_new_privileges, flag_of),
  };
  return all;
}

// Every release of Docker adds keys, so a daemon.json may hold one that Shoal does not know. A key
// that resembles a known one is a mistake, which dockerd refuses too.
Result<IgnoredKey> ignored_key(const Value& value, std::string_view name, Dialect dialect) {
  std::vector<std::string_view> names{kRuntimesKey, kDefaultRuntimeKey};
  bool only_for_toml = false;
  for (const Key& key : keys()) {
    if (dialect == Dialect::kShoal || key.docker) names.push_back(key.name);
    only_for_toml = only_for_toml || key.name == name;
  }
  if (dialect == Dialect::kDocker) {
    if (auto known = docker_key(name, value)) return std::move(*known);
    if (only_for_toml) return wrong(value, told(name), "unknown key; it works only in shoald.toml");
    std::ranges::copy(ignored_docker_keys(), std::back_inserter(names));
  }
  const std::string lower = to_lowercase(name);
  const std::string_view close = likely_meant(lower, names);
  if (close.empty()) {
    if (dialect != Dialect::kDocker) return wrong(value, told(name), "unknown key");
    return IgnoredKey{"unknown option " + told(name) + " is ignored", true};
  }
  return wrong(value, told(name), "unknown key; did you mean " + told(close) + "?");
}

}  // namespace

Result<Config> interpret(const Table& root, Dialect dialect) {
  Config out;
  Table said = root;
  if (dialect == Dialect::kDocker) SHOAL_TRY(adapt_docker_values(said, out));
  SHOAL_TRY(take_runtimes(said, dialect, out));
  for (const auto& [name, value] : said) {
    const auto known = std::find_if(keys().begin(), keys().end(),
                                    [&name = name](const Key& key) { return key.name == name; });
    const bool taken = known != keys().end() && (dialect == Dialect::kShoal || known->docker);
    IgnoredKey ignored;
    if (!taken) ignored = SHOAL_TRY(ignored_key(value, name, dialect));
    if (dialect == Dialect::kDocker && is_empty_text(value)) continue;
    if (ignored.refused) return wrong(value, name, ignored.warning);
    if (taken) {
      const Status valid = known->take(value, name, out);
      // dockerd accepts any hostname here, and 0.1.0 started with such a daemon.json.
      if (!valid && dialect == Dialect::kDocker && name == "metrics-addr") {
        out.notes.push_back("the metrics are off: " + valid.error().message);
        out.health_warnings.push_back(out.notes.back());
        continue;
      }
      SHOAL_TRY(valid);
    } else {
      out.notes.push_back(ignored.warning);
      if (ignored.has_effect_in_docker) out.health_warnings.push_back(ignored.warning);
    }
  }
  SHOAL_TRY(default_bridge_of(out));
  constexpr size_t kAsked = worker::dns::Forwarder::kMaxUpstreams;
  if (out.dns && out.dns->size() > kAsked) {
    out.notes.push_back("dns: only the first " + std::to_string(kAsked) + " DNS servers are used");
  }
  return out;
}

Result<std::optional<HostPort>> parse_metrics_addr(std::string_view text) {
  if (text.empty()) return std::optional<HostPort>();
  constexpr std::string_view kLocalhost = "localhost:";
  std::string numeric(text);
  if (text.starts_with(kLocalhost)) numeric.replace(0, kLocalhost.size(), "127.0.0.1:");
  if (text.rfind(':') == 0) numeric.insert(0, "0.0.0.0");
  const Result<HostPort> address = HostPort::parse(numeric);
  if (address && address->port != 0 && !address->ip.is_multicast()) return std::optional(*address);
  return invalid_argument("invalid address " + told(text) +
                          ": expected IP:PORT, such as \"127.0.0.1:9323\" or \"[::]:9323\"");
}

}  // namespace shoal::node
