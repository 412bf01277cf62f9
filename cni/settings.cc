#include "cni/settings.h"

#include <algorithm>
#include <boost/json/serialize.hpp>

#include "base/codec/text.h"
#include "base/codec/unicode.h"
#include "base/types/ip.h"
#include "base/types/strings.h"

namespace shoal::cni {
namespace {

namespace json = boost::json;

constexpr size_t kMaxLabel = 63;

// A container's name may be no valid DNS name, and then the daemon would refuse it as an alias.
void add_alias_if_valid(external::Settings& settings, const std::string& alias) {
  constexpr size_t kMaxDnsName = 253;
  const auto fits = [](std::string_view label) { return label.size() <= kMaxLabel; };
  if (is_identifier(alias) && alias.size() <= kMaxDnsName && !alias.ends_with('.') &&
      alias.find("..") == std::string::npos && std::ranges::all_of(split_words(alias, "."), fits) &&
      std::ranges::find(settings.aliases(), alias) == settings.aliases().end()) {
    settings.add_aliases(alias);
  }
}

// Podman and Docker show the first 12 of an ID's 64 digits. Other IDs may differ only at the end.
std::string name_from_id(const std::string& id) {
  const bool is_digest =
      id.size() == 64 && id.find_first_not_of("0123456789abcdef") == std::string::npos;
  return is_digest ? id.substr(0, 12) : id;
}

// The conventions have a list. Podman sends one list for each network.
Result<std::vector<std::string>> read_aliases(const json::object& runtime,
                                              const std::string& network) {
  const json::value* const aliases = find_field(runtime, "aliases");
  if (aliases != nullptr && aliases->is_object()) {
    return strings_field(aliases->get_object(), network);
  }
  return strings_field(runtime, "aliases");
}

// The network decides the prefix length, so a requested one is dropped.
Status add_address(external::Settings& settings, std::string_view text) {
  const Result<Prefix> prefix = Prefix::parse(text);
  const Result<Ip> ip = prefix ? Result<Ip>(prefix->ip) : Ip::parse(text);
  if (!ip) return invalid_argument("invalid IP address " + quote(text));
  // `podman network reload` asks for a static address twice.
  const std::string address = ip->str();
  if (std::ranges::find(settings.addresses(), address) != settings.addresses().end()) {
    return ok_status();
  }
  if (settings.addresses_size() == 2) {
    return invalid_argument("too many IP addresses: request at most one of each family");
  }
  settings.add_addresses(address);
  return ok_status();
}

struct PortMapping {
  std::string host_ip;  // with a final colon, or empty
  std::string protocol;
  int64_t host = 0;
  int64_t container = 0;
  int64_t count = 1;

  bool is_continued_by(const PortMapping& next) const {
    return next.host_ip == host_ip && next.protocol == protocol && next.host == host + count &&
           next.container == container + count;
  }
  std::string range(int64_t first) const {
    return std::to_string(first) + (count == 1 ? "" : "-" + std::to_string(first + count - 1));
  }
  std::string str() const {
    return host_ip + range(host) + ":" + range(container) + "/" + protocol;
  }
};

Result<int64_t> read_port(const json::object& mapping, std::string_view name) {
  const json::value* const port = find_field(mapping, name);
  if (port != nullptr && port->is_int64() && port->get_int64() >= 1 && port->get_int64() <= 65535) {
    return port->get_int64();
  }
  return invalid_argument("invalid port mapping " + shorten(json::serialize(mapping)) + ": " +
                          std::string(name) + " must be a number from 1 to 65535");
}

Result<PortMapping> read_mapping(const json::object& object) {
  PortMapping mapping;
  mapping.host = SHOAL_TRY(read_port(object, "hostPort"));
  mapping.container = SHOAL_TRY(read_port(object, "containerPort"));
  const std::string protocol = SHOAL_TRY(string_field(object, "protocol"));
  for (const char* known : {"tcp", "udp", "sctp"}) {
    if (equal_ignoring_case(protocol.empty() ? "tcp" : protocol, known)) mapping.protocol = known;
  }
  if (mapping.protocol.empty()) {
    return invalid_argument("invalid protocol " + quote(protocol) +
                            " in portMappings: expected tcp, udp or sctp");
  }
  const std::string host_ip = SHOAL_TRY(string_field(object, "hostIP"));
  if (host_ip.empty()) return mapping;
  const Result<Ip> ip = Ip::parse(host_ip);
  if (!ip) return invalid_argument("invalid hostIP " + quote(host_ip) + " in portMappings");
  mapping.host_ip = ip->is_v6() ? "[" + ip->str() + "]:" : ip->str() + ":";
  return mapping;
}

// Runtimes expand a range into single ports. The daemon programs a range as one entry.
Status add_ports(external::Settings& settings, const json::object& runtime) {
  const auto objects = SHOAL_TRY(objects_field(runtime, "portMappings"));
  std::vector<PortMapping> ranges;
  for (const json::object* object : objects) {
    PortMapping mapping = SHOAL_TRY(read_mapping(*object));
    if (!ranges.empty() && ranges.back().is_continued_by(mapping)) {
      ++ranges.back().count;
    } else {
      ranges.push_back(std::move(mapping));
    }
  }
  for (const PortMapping& range : ranges) settings.add_ports(range.str());
  return ok_status();
}

Status refuse_field(const json::object& object, std::string_view name, std::string_view remedy) {
  const json::value* const value = find_field(object, name);
  if (value == nullptr) return ok_status();
  // Runtimes that rewrite a configuration add the empty values of their own types.
  const std::string text = json::serialize(*value);
  for (const char* empty : {"{}", "[]", "0", "false", R"({"type":""})"}) {
    if (text == empty) return ok_status();
  }
  return unimplemented("unsupported field " + quote(name) + ": " + shorten(text) + "; " +
                       std::string(remedy));
}

}  // namespace

Result<Arguments> parse_arguments(std::string_view text) {
  if (!is_utf8(text)) return invalid_argument("invalid CNI_ARGS " + quote(text) + ": not UTF-8");
  Arguments out;
  std::string hostname;
  std::string unknown;
  bool ignore_unknown = false;
  for (const std::string_view pair : split_words(text, ";")) {
    const size_t equals = pair.find('=');
    if (equals == 0 || equals == std::string_view::npos) {
      return invalid_argument("invalid CNI_ARGS entry " + quote(pair) + ": expected KEY=VALUE");
    }
    const std::string_view key = pair.substr(0, equals);
    const std::string_view value = pair.substr(equals + 1);
    if (key == "IgnoreUnknown") {
      ignore_unknown = value == "1" || equal_ignoring_case(value, "true");
    } else if (key == "K8S_POD_NAME") {
      out.name = value;
    } else if (key == "K8S_POD_NAMESPACE") {
      out.pod_namespace = value;
    } else if (key == "NERDCTL_CNI_DHCP_HOSTNAME") {
      hostname = value;
    } else if (key == "IP") {
      out.ips = value;
    } else if (key == "MAC") {
      out.mac = value;
    } else if (!key.starts_with("K8S_POD_")) {
      unknown = key;
    }
  }
  if (!unknown.empty() && !ignore_unknown) {
    return invalid_argument("unknown key " + quote(unknown) +
                            " in CNI_ARGS: remove it, or add IgnoreUnknown=1");
  }
  if (out.name.empty()) out.name = hostname;
  return out;
}

Status check_supported(const json::object& config) {
  SHOAL_TRY(refuse_field(config, "ipam",
                         "Shoal allocates the addresses, so remove the field and use `shoal "
                         "network create --subnet`"));
  SHOAL_TRY(refuse_field(config, "mtu", "the MTU belongs to Shoal's network, so remove the field"));
  SHOAL_TRY(refuse_field(config, "ipMasq",
                         "Shoal masquerades unless the network is internal, so remove the field"));
  const json::object* const runtime = SHOAL_TRY(object_field(config, "runtimeConfig"));
  for (const char* capability : {"ipRanges", "bandwidth"}) {
    SHOAL_TRY(refuse_field(*runtime, capability, "remove it from \"capabilities\""));
  }
  return ok_status();
}

Result<std::string> network_of(const Request& request) {
  std::string network = SHOAL_TRY(string_field(request.config, "network"));
  if (!network.empty()) return network;
  return invalid_argument("configuration " + quote(request.name) +
                          " has no \"network\": set it to a name from `shoal network ls`");
}

Result<external::Settings> settings_of(const Request& request, const Arguments& arguments) {
  const json::object* const runtime = SHOAL_TRY(object_field(request.config, "runtimeConfig"));
  const json::object* const all_args = SHOAL_TRY(object_field(request.config, "args"));
  const json::object* const args = SHOAL_TRY(object_field(*all_args, "cni"));
  external::Settings settings;
  settings.set_network(SHOAL_TRY(network_of(request)));
  settings.set_name(arguments.name.empty() ? name_from_id(request.environment.container_id)
                                           : arguments.name);
  const std::vector<std::string> aliases = SHOAL_TRY(read_aliases(*runtime, request.name));
  std::set<std::string_view> seen = {settings.name()};
  for (const std::string& alias : aliases) {
    if (seen.insert(alias).second) settings.add_aliases(alias);
  }
  // Podman 3 repeats the container's name as its namespace.
  if (!arguments.pod_namespace.empty() && arguments.pod_namespace != settings.name()) {
    add_alias_if_valid(settings, settings.name() + "." + arguments.pod_namespace);
  }

  std::vector<std::string> ips = SHOAL_TRY(strings_field(*runtime, "ips"));
  if (ips.empty()) ips = SHOAL_TRY(strings_field(*args, "ips"));
  if (ips.empty()) {
    for (const std::string_view ip : split_words(arguments.ips, ",")) ips.emplace_back(ip);
  }
  for (const std::string& ip : ips) SHOAL_TRY(add_address(settings, ip));

  std::string mac = SHOAL_TRY(string_field(*runtime, "mac"));
  if (mac.empty()) mac = SHOAL_TRY(string_field(*args, "mac"));
  if (mac.empty()) mac = arguments.mac;
  if (!mac.empty()) {
    const Result<Mac> parsed = Mac::parse(mac);
    if (!parsed) return invalid_argument("invalid MAC address " + quote(mac));
    settings.set_mac(parsed->str());
  }
  SHOAL_TRY(add_ports(settings, *runtime));
  return settings;
}

std::string attachment_key(const std::string& container_id, const std::string& ifname) {
  return container_id + "/" + ifname;
}

Result<std::set<std::string>> valid_attachments(const json::object& config) {
  // The first text of version 1.1.0 had the second name. libcni sends an empty list as null.
  for (const char* name : {"cni.dev/valid-attachments", "cni.dev/attachments"}) {
    if (!config.contains(name)) continue;
    const auto attachments = SHOAL_TRY(objects_field(config, name));
    std::set<std::string> keys;
    for (const json::object* attachment : attachments) {
      const std::string id = SHOAL_TRY(string_field(*attachment, "containerID"));
      const std::string ifname = SHOAL_TRY(string_field(*attachment, "ifname"));
      if (id.empty() || ifname.empty()) {
        return invalid_argument("an entry of " + quote(name) + " lacks containerID or ifname");
      }
      keys.insert(attachment_key(id, ifname));
    }
    return keys;
  }
  return invalid_argument(
      "GC requires \"cni.dev/valid-attachments\": pass an empty list to remove every attachment");
}

}  // namespace shoal::cni
