#include "cni/netavark.h"

#include <algorithm>
#include <array>

#include "base/types/strings.h"

namespace shoal::cni {
namespace {

namespace json = boost::json;

constexpr int64_t kHighestPort = 65535;
// An endpoint can have this many.
constexpr size_t kMaxPortMappings = 32768;
// Each port of a range gets a copy of the address and the protocol. No valid one is longer.
constexpr size_t kMaxMappingText = 64;

// These fields of Podman's network, and the flags that set them, describe what Shoal's decides.
constexpr std::array<std::pair<const char*, const char*>, 6> kDecidedByShoal = {
    {{"subnets", "--subnet"},
     {"routes", "--route"},
     {"internal", "--internal"},
     {"ipv6_enabled", "--ipv6"},
     {"network_interface", "--interface-name"},
     {"network_dns_servers", "--dns"}}};

bool is_set(const json::value* value) {
  if (value == nullptr) return false;
  if (value->is_array()) return !value->get_array().empty();
  if (value->is_string()) return !value->get_string().empty();
  return !value->is_bool() || value->get_bool();
}

// Returns the CNI configuration for a network of Podman's. The prefix keeps the endpoints apart
// from those of a CNI configuration with the same name, whose GC would remove them.
Result<json::object> config_of_network(const json::object& network) {
  const std::string name = SHOAL_TRY(string_field(network, "name"));
  if (name.empty()) return invalid_argument("the network has no \"name\"");
  const json::object* const options = SHOAL_TRY(object_field(network, "options"));
  json::object config;
  config["cniVersion"] = kVersions.back();
  config["name"] = "netavark." + name;
  config["network"] = name;
  for (const auto& option : *options) {
    if (option.key() != "network" && option.key() != "socket") {
      return invalid_argument("unknown option " + quote(option.key()) +
                              ": expected network or socket; other options belong to `shoal "
                              "network create`");
    }
    config[option.key()] = SHOAL_TRY(string_field(*options, option.key()));
  }
  return config;
}

Result<Request> request_of_config(Command command, const Environment& environment,
                                  json::object config) {
  auto parsed = parse_request(command, environment, std::move(config));
  if (const auto* failure = std::get_if<Failure>(&parsed))
    return invalid_argument(failure->message);
  Request request = std::get<Request>(std::move(parsed));
  request.socket_remedy = ", or create Podman's network with `-o socket=PATH`";
  return request;
}

Result<int64_t> port_number(const json::object& mapping, std::string_view name) {
  const json::value* const value = find_field(mapping, name);
  if (value != nullptr && value->is_int64() && value->get_int64() >= 0 &&
      value->get_int64() <= kHighestPort) {
    return value->get_int64();
  }
  return invalid_argument("invalid field " + quote(name) + ": expected a number up to 65535");
}

// One of netavark's mappings has a range of ports and a list of protocols, such as "tcp,udp".
Status expand_mapping(const json::object& mapping, json::array& out) {
  const int64_t host = SHOAL_TRY(port_number(mapping, "host_port"));
  const int64_t container = SHOAL_TRY(port_number(mapping, "container_port"));
  const int64_t count = std::max<int64_t>(SHOAL_TRY(port_number(mapping, "range")), 1);
  const std::string protocols = SHOAL_TRY(string_field(mapping, "protocol"));
  const std::string host_ip = SHOAL_TRY(string_field(mapping, "host_ip"));
  for (const std::string* text : {&host_ip, &protocols}) {
    if (text->size() <= kMaxMappingText) continue;
    return invalid_argument("invalid address or protocol " + quote(*text) +
                            " in port_mappings: the limit is 64 bytes");
  }
  json::object single;
  single["hostIP"] = host_ip;
  for (const std::string_view protocol : split(protocols, ',')) {
    single["protocol"] = protocol;
    if (out.size() + static_cast<size_t>(count) > kMaxPortMappings) {
      return invalid_argument("too many published ports: the limit is 32768");
    }
    for (int64_t i = 0; i < count; ++i) {
      single["hostPort"] = host + i;
      single["containerPort"] = container + i;
      out.emplace_back(single);
    }
  }
  return ok_status();
}

Result<json::object> runtime_config_of(const json::object& input, const json::object& options) {
  const json::object* const extra = SHOAL_TRY(object_field(options, "options"));
  if (!extra->empty()) {
    return invalid_argument("unknown option " + quote(extra->begin()->key()) +
                            " in --network: expected alias, ip, ip6, mac or interface_name");
  }
  json::object runtime;
  runtime["aliases"] = *SHOAL_TRY(array_field(options, "aliases"));
  runtime["ips"] = *SHOAL_TRY(array_field(options, "static_ips"));
  runtime["mac"] = SHOAL_TRY(string_field(options, "static_mac"));
  json::array ports;
  const auto mappings = SHOAL_TRY(objects_field(input, "port_mappings"));
  for (const json::object* mapping : mappings) SHOAL_TRY(expand_mapping(*mapping, ports));
  runtime["portMappings"] = std::move(ports);
  return runtime;
}

}  // namespace

Result<json::object> netavark_network(json::object network) {
  for (const auto& [field, flag] : kDecidedByShoal) {
    if (!is_set(find_field(network, field))) continue;
    return invalid_argument(std::string("cannot use ") + flag +
                            " with the driver shoal: omit it, because the network that `shoal "
                            "network create` made decides this");
  }
  const json::object* const ipam = SHOAL_TRY(object_field(network, "ipam_options"));
  const std::string driver = SHOAL_TRY(string_field(*ipam, "driver"));
  if (!driver.empty() && driver != "none") {
    return invalid_argument("cannot use the IPAM driver " + quote(driver) +
                            ": omit --ipam-driver, because Shoal allocates the addresses");
  }
  SHOAL_TRY(request_of_config(Command::kAdd, {}, SHOAL_TRY(config_of_network(network))));
  network["ipam_options"].emplace_object()["driver"] = "none";
  network["dns_enabled"] = false;
  return network;
}

Result<Request> netavark_request(Command command, const std::string& netns,
                                 const json::object& input) {
  const json::object* const network = SHOAL_TRY(object_field(input, "network"));
  const json::object* const options = SHOAL_TRY(object_field(input, "network_options"));
  Environment environment;
  environment.command = command == Command::kAdd ? "ADD" : "DEL";
  environment.container_id = SHOAL_TRY(string_field(input, "container_id"));
  environment.netns = netns;
  environment.ifname = SHOAL_TRY(string_field(*options, "interface_name"));
  SHOAL_TRY(check_environment(environment));
  json::object config = SHOAL_TRY(config_of_network(*network));
  // A teardown must succeed even if the setup was refused.
  if (command == Command::kAdd) {
    const std::string name = SHOAL_TRY(string_field(input, "container_name"));
    if (!is_identifier(name)) return invalid_argument("invalid container name " + quote(name));
    environment.args = "K8S_POD_NAME=" + name;
    config["runtimeConfig"] = SHOAL_TRY(runtime_config_of(input, *options));
  }
  return request_of_config(command, environment, std::move(config));
}

Result<json::object> netavark_status(const json::object& result) {
  json::array subnets;
  const auto ips = SHOAL_TRY(objects_field(result, "ips"));
  for (const json::object* ip : ips) {
    json::object subnet;
    subnet["ipnet"] = SHOAL_TRY(string_field(*ip, "address"));
    if (const json::value* gateway = find_field(*ip, "gateway")) subnet["gateway"] = *gateway;
    subnets.emplace_back(std::move(subnet));
  }
  json::object interfaces;
  // The result has only the endpoint's own interface.
  const auto listed = SHOAL_TRY(objects_field(result, "interfaces"));
  for (const json::object* interface : listed) {
    json::object& out = interfaces[SHOAL_TRY(string_field(*interface, "name"))].emplace_object();
    out["mac_address"] = SHOAL_TRY(string_field(*interface, "mac"));
    out["subnets"] = subnets;
  }
  const json::object* const dns = SHOAL_TRY(object_field(result, "dns"));
  json::object status;
  status["dns_server_ips"] = *SHOAL_TRY(array_field(*dns, "nameservers"));
  status["dns_search_domains"] = *SHOAL_TRY(array_field(*dns, "search"));
  status["interfaces"] = std::move(interfaces);
  return status;
}

}  // namespace shoal::cni
