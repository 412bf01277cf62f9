// The codecs of a container's networks, ports and links.
#include <set>
#include <tuple>

#include "base/codec/option_text.h"
#include "base/types/strings.h"
#include "model/port.h"
#include "model/settings/container_codecs.h"
#include "model/settings/container_json.h"

namespace shoal::settings {
namespace {

// Clients expand a range into one binding for each port, but a node stores and programs a range as
// one entry. A list that is longer than this is merged into ranges again.
constexpr size_t kMaxUnmergedBindings = 64;

struct RequestedBinding {
  std::string protocol;
  std::string host_ip;
  std::string port;
  std::string host_port;  // empty: the daemon allocates one
};

std::string network_of(const std::string& name) {
  return name.empty() || name == "default" ? "bridge" : name;
}

// Returns "PORT/PROTOCOL" for a key of ExposedPorts or PortBindings.
std::string port_key(const std::string& key, const JsonInput& value) {
  if (key.find(':') != key.npos) value.reject("invalid port specification: expected PORT/PROTOCOL");
  return key.find('/') == key.npos ? key + "/tcp" : to_lowercase(key);
}

// Returns 0 for a range, and for text that the backend will refuse.
uint32_t single_port(const std::string& text) {
  const Result<uint32_t> number = parse_unsigned("port", text);
  return number && *number <= UINT16_MAX ? *number : 0;
}

std::string mapping_text(const RequestedBinding& binding) {
  std::string text = binding.host_ip;
  if (text.find(':') != text.npos && !text.starts_with('[')) text = "[" + text + "]";
  if (!text.empty()) text += ":";
  if (!text.empty() || !binding.host_port.empty()) text += binding.host_port + ":";
  return text + binding.port + "/" + binding.protocol;
}

std::vector<RequestedBinding> merge_ranges(std::vector<RequestedBinding> all) {
  std::ranges::stable_sort(all, {}, [](const RequestedBinding& each) {
    return std::tuple<const std::string&, const std::string&, uint32_t>(each.protocol, each.host_ip,
                                                                        single_port(each.port));
  });
  const auto follows = [](const std::string& previous, const std::string& next) {
    return single_port(previous) != 0 && single_port(next) == single_port(previous) + 1;
  };
  std::vector<RequestedBinding> out;
  for (size_t first = 0, last = 0; first < all.size(); first = ++last) {
    for (; last + 1 < all.size(); ++last) {
      const RequestedBinding& a = all[last];
      const RequestedBinding& b = all[last + 1];
      if (a.protocol != b.protocol || a.host_ip != b.host_ip) break;
      if (!follows(a.port, b.port) || !follows(a.host_port, b.host_port)) break;
    }
    RequestedBinding& range = out.emplace_back(all[first]);
    if (last == first) continue;
    range.port += "-" + all[last].port;
    range.host_port += "-" + all[last].host_port;
  }
  return out;
}

// `inspect` returns a link as "/NAME:/CONTAINER/ALIAS", and clients send that form back.
std::string plain_link(const std::string& text) {
  const size_t colon = text.find(':');
  std::string name = text.substr(0, colon);
  if (name.starts_with('/')) name.erase(0, 1);
  return colon == text.npos ? name : name + ":" + text.substr(text.find_last_of(":/") + 1);
}

bool has_no_endpoint(const std::string& mode) {
  return mode == "host" || mode == "none" || mode.starts_with("container:");
}

Error conflict_with_mode(const std::string& what, const std::string& mode) {
  return invalid_argument("conflicting options: " + what + " and the network mode " + mode);
}

Status read_without_endpoint(const JsonInput& endpoints, const std::string& mode) {
  if (mode == "container:") {
    return invalid_argument("Invalid network mode: invalid container format container:<name|id>");
  }
  for (const auto& [name, settings] : endpoints.members()) {
    if (name != mode && name != "default") return conflict_with_mode("network " + name, mode);
    common::EndpointSpec endpoint;
    read_endpoint(settings, endpoint);
    // These have no effect without an interface, and Docker accepts them.
    endpoint.clear_driver_options();
    endpoint.clear_gateway_priority();
    if (endpoint.ByteSizeLong() != 0)
      return conflict_with_mode("aliases, links or addresses", mode);
  }
  return ok_status();
}

// As in Docker, the container is on the listed networks, or on that of the mode if none is listed.
void read_attachments(const JsonInput& endpoints, const std::string& mode,
                      containers::ContainerSpec& spec) {
  auto& all = *spec.mutable_networks();
  for (const auto& [name, settings] : endpoints.members()) {
    containers::Attachment& attachment = *all.Add();
    attachment.set_network(network_of(name));
    read_endpoint(settings, *attachment.mutable_spec());
    if (attachment.network() == "host" || attachment.network() == "none") {
      settings.reject("this network needs the same NetworkMode, and excludes all other networks");
    }
  }
  if (all.empty()) all.Add()->set_network(network_of(mode));
  std::stable_partition(all.pointer_begin(), all.pointer_end(),
                        [&](const auto* each) { return each->network() == network_of(mode); });
}

Status read_network_mode(const Reading& reading) {
  containers::ContainerSpec& spec = spec_of(reading.message);
  const JsonInput endpoints = reading.document["NetworkingConfig"]["EndpointsConfig"];
  std::string mode = reading.in.string();
  if (reading.document["NetworkDisabled"].boolean()) {
    if (!mode.empty()) (*spec.mutable_sent_json())[reading.setting.json] = Value(mode).json();
    mode = "none";
  }
  if (has_no_endpoint(mode)) {
    spec.set_network_mode(mode);
    return read_without_endpoint(endpoints, mode);
  }
  (*spec.mutable_client_settings())["NetworkMode"] = mode.empty() ? "default" : mode;
  read_attachments(endpoints, mode, spec);
  return ok_status();
}

Value write_network_mode(const Writing& writing) {
  return network_mode_text(spec_of(writing.message));
}

Status add_network(const FlagValue& value) {
  containers::ContainerSpec& spec = spec_of(value.message);
  if (!has_no_endpoint(value.text)) {
    spec.add_networks()->set_network(value.text == "default" ? "bridge" : value.text);
    return ok_status();
  }
  spec.set_network_mode(value.text);
  if (value.added().size() == 1) return ok_status();
  return invalid_argument(
      "conflicting options: host, none and container:NAME cannot be combined with other networks");
}

Value write_false(const Writing& /*writing*/) { return false; }
Value sent_if_true(const JsonInput& in) { return in.boolean() ? Value(true) : Value(); }

Status read_port_bindings(const Reading& reading) {
  std::vector<RequestedBinding> bindings;
  for (const auto& [text, list] : reading.in.members()) {
    const std::string key = port_key(text, list);
    const size_t slash = key.find('/');
    for (const JsonInput& item : list.items()) {
      const std::string host_port = item["HostPort"].string();
      bindings.push_back({key.substr(slash + 1), item["HostIp"].string(), key.substr(0, slash),
                          host_port == "0" ? "" : host_port});
    }
  }
  common::EndpointSpec* const endpoint = first_endpoint(spec_of(reading.message));
  if (endpoint == nullptr) return ok_status();  // read_publish_all() reports it.
  if (bindings.size() > kMaxUnmergedBindings) bindings = merge_ranges(std::move(bindings));
  for (const RequestedBinding& binding : bindings) endpoint->add_ports(mapping_text(binding));
  return ok_status();
}

// Maps each container port, such as "80/tcp", to the host ports that were requested for it.
using PortBindings = std::map<std::string, Value::Array>;

void add_port_bindings(const std::string& text, PortBindings& bindings) {
  const Result<PortSpec> spec = parse_port_spec(text);
  if (!spec) return;  // An older version stored the mapping without checking it.
  for (size_t i = 0; i < spec->port.size(); ++i) {
    std::string host;
    if (spec->host) {
      host = spec->port.size() == 1 ? spec->host->str() : std::to_string(spec->host->first + i);
    }
    const std::string protocol(manager::to_string(spec->protocol));
    bindings[std::to_string(spec->port.first + i) + "/" + protocol].push_back(
        Value::object({{"HostIp", spec->host_ip ? spec->host_ip->str() : ""}, {"HostPort", host}}));
  }
}

// Leaves out the bindings that PublishAllPorts implies.
Value write_port_bindings(const Writing& writing) {
  const containers::ContainerSpec& spec = spec_of(writing.message);
  Value out = all_port_bindings(spec);
  std::erase_if(*out.mutable_object(), [&](const auto& port) {
    const Value::Array& bindings = *port.second.as_array();
    return spec.publish_all() && bindings.size() == 1 &&
           is_zero(*bindings.front().find("HostIp")) && is_zero(*bindings.front().find("HostPort"));
  });
  return out;
}

Value sent_port_bindings(const JsonInput& in) {
  std::map<std::string, Value> sorted;
  for (const auto& [port, list] : in.members()) {
    Value& bindings = sorted[port] = list.present() ? Value::array() : Value();
    for (const JsonInput& item : list.items()) {
      bindings.push(Value::object(
          {{"HostIp", item["HostIp"].string()}, {"HostPort", item["HostPort"].string()}}));
    }
  }
  return sorted.empty() ? Value() : Value(Value::Object(sorted.begin(), sorted.end()));
}

// The flags refuse what the Docker API discards with a warning.
Result<common::EndpointSpec*> endpoint_for_ports(const FlagValue& value) {
  containers::ContainerSpec& spec = spec_of(value.message);
  if (common::EndpointSpec* const endpoint = first_endpoint(spec)) return endpoint;
  return invalid_argument(
      "conflicting options: --network " + spec.network_mode() +
      " cannot be combined with --publish or --publish-all: remove those flags");
}

Status add_port_binding(const FlagValue& value) {
  SHOAL_TRY(endpoint_for_ports(value))->add_ports(value.text);
  return ok_status();
}

std::set<std::string> bound_ports(const JsonInput& body) {
  std::set<std::string> out;
  for (const auto& [text, list] : body["HostConfig"]["PortBindings"].members()) {
    if (!list.items().empty()) out.insert(port_key(text, list));
  }
  return out;
}

Status read_publish_all(const Reading& reading) {
  const std::string& mode = spec_of(reading.message).network_mode();
  if (mode.empty()) return read_plain(reading);
  if (!reading.in.boolean() && bound_ports(reading.document).empty()) return ok_status();
  if (mode.starts_with("container:")) return conflict_with_mode("port publishing", mode);
  reading.warnings.push_back("Published ports are discarded when using " + mode + " network mode");
  return ok_status();
}

Status set_publish_all(const FlagValue& value) {
  if (value.text == "true") SHOAL_TRY(endpoint_for_ports(value));
  return set_flag_bool(value);
}

void expose_port(const std::string& port, containers::ContainerSpec& spec) {
  spec.add_exposed(port);
  if (spec.publish_all()) first_endpoint(spec)->add_ports(port);
}

Status read_exposed_ports(const Reading& reading) {
  const std::set<std::string> bound = bound_ports(reading.document);
  for (const auto& [text, value] : reading.in.members()) {
    const std::string key = port_key(text, value);
    // A published port counts as exposed.
    if (!bound.contains(key)) expose_port(key, spec_of(reading.message));
  }
  return ok_status();
}

Status add_exposed_port(const FlagValue& value) {
  expose_port(value.text, spec_of(value.message));
  return ok_status();
}

Value write_exposed_ports(const Writing& writing) {
  const containers::ContainerSpec& spec = spec_of(writing.message);
  Value out;
  for (const containers::Attachment& network : spec.networks()) {
    add_exposed_ports(network.spec().ports(), out);
  }
  add_exposed_ports(spec.exposed(), out);
  return out;
}

Value port_set_value(const std::set<std::string>& ports) {
  Value out;
  for (const std::string& port : ports) out.set(port, Value::object({}));
  return out;
}

Value sent_exposed_ports(const JsonInput& in) {
  std::set<std::string> ports;
  for (const auto& member : in.members()) ports.insert(member.first);
  return port_set_value(ports);
}

Status read_links(const Reading& reading) {
  if (!reading.in.has_value()) return ok_status();
  containers::ContainerSpec& spec = spec_of(reading.message);
  if (!spec.network_mode().empty()) return conflict_with_mode("links", spec.network_mode());
  common::NameSettings& names = *first_endpoint(spec)->mutable_names();
  std::set<std::string> links(names.links().begin(), names.links().end());
  for (const std::string& text : reading.in.strings()) {
    if (std::string link = plain_link(text); links.insert(link).second) {
      names.add_links(std::move(link));
    }
  }
  return ok_status();
}

// Only links on the default bridge are listed, as "/NAME:/CONTAINER/ALIAS".
Value write_links(const Writing& writing) {
  const containers::ContainerSpec& spec = spec_of(writing.message);
  Value out;
  for (const containers::Attachment& attachment : spec.networks()) {
    if (attachment.network() != "bridge") continue;
    for (const std::string& link : attachment.spec().names().links()) {
      const size_t colon = link.find(':');
      out.push("/" + link.substr(0, colon) + ":/" + spec.name() + "/" + link.substr(colon + 1));
    }
  }
  return out;
}

Status read_mac_address(const Reading& reading) {
  const std::string mac = reading.in.string();
  if (mac.empty()) return ok_status();
  containers::ContainerSpec& spec = spec_of(reading.message);
  common::EndpointSpec* const first = first_endpoint(spec);
  if (first == nullptr) return conflict_with_mode("mac-address", spec.network_mode());
  if (!first->mac().empty() && first->mac() != mac) {
    return invalid_argument(
        "the container-wide MAC address must match the endpoint-specific MAC address of the first "
        "network, or be left empty");
  }
  first->set_mac(mac);
  return ok_status();
}

Value write_mac_address(const Writing& writing) {
  const containers::ContainerSpec& spec = spec_of(writing.message);
  return spec.networks().empty() ? "" : spec.networks(0).spec().mac();
}

// NAME removes all addresses of the host, and NAME:ADDRESS removes one.
Status remove_host(const FlagValue& value) {
  erase_where(*spec_of(value.message).mutable_names()->mutable_hosts(), [&](const auto& item) {
    return item == value.text || pair_key(item, ':') == value.text;
  });
  return ok_status();
}

}  // namespace

constexpr Codec kNetworkMode{read_network_mode, write_network_mode, FlagKind::kList, add_network};
constexpr Codec kNetworkDisabled{.write = write_false, .sent = sent_if_true};
constexpr Codec kPortBindings{.read = read_port_bindings,
                              .write = write_port_bindings,
                              .flag_kind = FlagKind::kList,
                              .add = add_port_binding,
                              .sent = sent_port_bindings};
constexpr Codec kPublishAll{.read = read_publish_all,
                            .write = write_plain,
                            .flag_kind = FlagKind::kSwitch,
                            .add = set_publish_all,
                            .sent = sent_if_true};
constexpr Codec kExposedPorts{.read = read_exposed_ports,
                              .write = write_exposed_ports,
                              .flag_kind = FlagKind::kList,
                              .add = add_exposed_port,
                              .sent = sent_exposed_ports};
constexpr Codec kLinks{read_links, write_links};
constexpr Codec kMacAddress{read_mac_address, write_mac_address};
constexpr Codec kExtraHosts{read_plain, write_plain, FlagKind::kList, add_flag_entry, remove_host};

void read_endpoint(const JsonInput& in, common::EndpointSpec& out) {
  for (const std::string& alias : in["Aliases"].strings()) {
    if (std::ranges::count(out.aliases(), alias) == 0) out.add_aliases(alias);
  }
  for (const std::string& link : in["Links"].strings()) out.mutable_names()->add_links(link);
  const JsonInput ipam = in["IPAMConfig"];
  for (const char* key : {"IPv4Address", "IPv6Address"}) {
    if (std::string address = ipam[key].string(); !address.empty()) {
      out.add_addresses(std::move(address));
    }
  }
  for (const std::string& address : ipam["LinkLocalIPs"].strings()) out.add_link_local(address);
  for (const auto& [key, value] : in["DriverOpts"].string_map()) {
    (*out.mutable_driver_options())[key] = value;
  }
  const int64_t priority = in["GwPriority"].int64();
  out.set_gateway_priority(
      static_cast<int32_t>(std::clamp<int64_t>(priority, INT32_MIN, INT32_MAX)));
  // Next to an endpoint's ID, the address is the one that an earlier container was assigned.
  const std::string mac = in["MacAddress"].string();
  if (!in["EndpointID"].has_value()) out.set_mac(mac);
  for (const char* key : {"NetworkID", "Gateway", "IPAddress", "IPPrefixLen", "IPv6Gateway",
                          "GlobalIPv6Address", "GlobalIPv6PrefixLen", "DNSNames"}) {
    in[key].value();
  }
}

common::EndpointSpec* first_endpoint(containers::ContainerSpec& spec) {
  if (!spec.network_mode().empty()) return nullptr;
  if (spec.networks().empty()) spec.add_networks()->set_network("bridge");
  return spec.mutable_networks(0)->mutable_spec();
}

void move_names_to_endpoint(containers::ContainerSpec& spec) {
  common::EndpointSpec* const first = first_endpoint(spec);
  if (first == nullptr) return;
  first->mutable_names()->MergeFrom(spec.names());
  first->mutable_names()->set_hostname(spec.hostname());
  spec.clear_names();
}

std::string network_mode_text(const containers::ContainerSpec& spec) {
  if (!spec.network_mode().empty()) return spec.network_mode();
  const auto sent = spec.client_settings().find("NetworkMode");
  if (sent != spec.client_settings().end()) return sent->second;
  return spec.networks().empty() ? "default" : spec.networks(0).network();
}

Value all_port_bindings(const containers::ContainerSpec& spec) {
  PortBindings bindings;
  for (const containers::Attachment& network : spec.networks()) {
    for (const std::string& text : network.spec().ports()) add_port_bindings(text, bindings);
  }
  Value out = Value::object({});
  for (auto& [port, hosts] : bindings) out.set(port, std::move(hosts));
  return out;
}

void add_exposed_ports(const google::protobuf::RepeatedPtrField<std::string>& mappings,
                       Value& exposed) {
  if (mappings.empty()) return;
  PortBindings bindings;
  for (const std::string& text : mappings) add_port_bindings(text, bindings);
  std::set<std::string> ports;
  for (const auto& port : bindings) ports.insert(port.first);
  if (const Value::Object* known = exposed.as_object()) {
    for (const auto& port : *known) ports.insert(port.first);
  }
  exposed = port_set_value(ports);
}

}  // namespace shoal::settings
