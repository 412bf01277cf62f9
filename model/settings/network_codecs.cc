#include <algorithm>
#include <set>
#include <tuple>

#include "api/docker/containers/network_input.h"
#include "api/docker/containers/spec_input.h"
#include "base/codec/option_text.h"

namespace shoal::api::docker {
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

// Returns the mappings to publish, in the form of --publish.
std::vector<std::string> read_ports(const JsonInput& body, containers::ContainerSpec& spec) {
  const JsonInput host = body["HostConfig"];
  std::vector<RequestedBinding> bindings;
  std::set<std::string> bound;
  for (const auto& [text, list] : host["PortBindings"].members()) {
    const std::string key = port_key(text, list);
    const size_t slash = key.find('/');
    for (const JsonInput& item : list.items()) {
      const std::string host_port = item["HostPort"].string();
      bindings.push_back({key.substr(slash + 1), item["HostIp"].string(), key.substr(0, slash),
                          host_port == "0" ? "" : host_port});
      bound.insert(key);
    }
  }
  if (bindings.size() > kMaxUnmergedBindings) bindings = merge_ranges(std::move(bindings));
  std::vector<std::string> out;
  out.reserve(bindings.size());
  for (const RequestedBinding& binding : bindings) out.push_back(mapping_text(binding));
  spec.set_publish_all(host["PublishAllPorts"].boolean());
  for (const auto& [text, value] : body["ExposedPorts"].members()) {
    const std::string key = port_key(text, value);
    if (bound.contains(key)) continue;  // A published port counts as exposed.
    spec.add_exposed(key);
    if (spec.publish_all()) out.push_back(key);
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

void read_dns(const JsonInput& host, common::NameSettings& out) {
  for (const std::string& text : host["Dns"].strings()) out.add_servers(text);
  for (const std::string& text : host["DnsSearch"].strings()) out.add_search(text);
  for (const std::string& text : host["DnsOptions"].strings()) out.add_options(text);
  for (const std::string& text : host["ExtraHosts"].strings()) out.add_hosts(text);
}

// `mode` is "host", "none" or "container:NAME", in which the container has no endpoint.
Status read_without_endpoint(const JsonInput& body, const std::string& mode,
                             containers::ContainerSpec& spec, std::vector<std::string>& warnings) {
  const JsonInput host = body["HostConfig"];
  const bool shared = mode.starts_with("container:");
  const auto conflicting = [&](const std::string& what) {
    return invalid_argument("conflicting options: " + what + " and the network mode " + mode);
  };
  if (mode == "container:") {
    return invalid_argument("Invalid network mode: invalid container format container:<name|id>");
  }
  spec.set_network_mode(mode);
  read_dns(host, *spec.mutable_names());
  if (host["Links"].has_value()) return conflicting("links");
  if (body["MacAddress"].has_value()) return conflicting("mac-address");
  for (const auto& [name, settings] : body["NetworkingConfig"]["EndpointsConfig"].members()) {
    if (name != mode && name != "default") return conflicting("network " + name);
    common::EndpointSpec endpoint;
    read_endpoint(settings, endpoint);
    if (endpoint.ByteSizeLong() != 0) return conflicting("aliases, links or addresses");
  }
  const bool publishes = !read_ports(body, spec).empty() || spec.publish_all();
  if (!publishes) return ok_status();
  if (shared) return conflicting("port publishing");
  spec.clear_publish_all();
  warnings.push_back("Published ports are discarded when using " + mode + " network mode");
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

}  // namespace

Status read_networking(const JsonInput& body, containers::ContainerSpec& spec,
                       std::vector<std::string>& warnings) {
  const JsonInput host = body["HostConfig"];
  std::string mode = host["NetworkMode"].string();
  if (body["NetworkDisabled"].boolean()) mode = "none";
  if (mode == "host" || mode == "none" || mode.starts_with("container:")) {
    return read_without_endpoint(body, mode, spec, warnings);
  }
  (*spec.mutable_client_settings())["NetworkMode"] = mode.empty() ? "default" : mode;
  read_attachments(body["NetworkingConfig"]["EndpointsConfig"], mode, spec);
  // The first endpoint holds the settings that belong to the whole container.
  common::EndpointSpec& first = *spec.mutable_networks(0)->mutable_spec();
  common::NameSettings& names = *first.mutable_names();
  read_dns(host, names);
  names.set_hostname(spec.hostname());
  std::set<std::string> links(names.links().begin(), names.links().end());
  for (const std::string& text : host["Links"].strings()) {
    if (std::string link = plain_link(text); links.insert(link).second) {
      names.add_links(std::move(link));
    }
  }
  for (std::string& mapping : read_ports(body, spec)) first.add_ports(std::move(mapping));
  const std::string mac = body["MacAddress"].string();
  if (mac.empty()) return ok_status();
  if (!first.mac().empty() && first.mac() != mac) {
    return invalid_argument(
        "the container-wide MAC address must match the endpoint-specific MAC address of the first "
        "network, or be left empty");
  }
  first.set_mac(mac);
  return ok_status();
}

}  // namespace shoal::api::docker
