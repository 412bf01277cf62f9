// Translates networks, aliases and published ports.
#include <algorithm>
#include <tuple>

#include "base/codec/option_text.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/deploy/plan/draft.h"
#include "model/container/project.h"
#include "model/rules/rules.h"
#include "model/settings/service_codecs.h"

namespace shoal::cli::deploy {
namespace {

constexpr std::string_view kBridgeOption = "com.docker.network.bridge.";
// A range for one target port is expanded into single ports.
constexpr uint32_t kMaxPortRange = 4096;

// Returns whether a bridge's option only asks for what an overlay does anyway.
bool is_harmless_bridge_option(std::string_view name, const std::string& value) {
  if (name == "host_binding_ipv4") return value == "0.0.0.0";
  if (name == "gateway_mode_ipv4" || name == "gateway_mode_ipv6") return value == "nat";
  const Result<bool> set = parse_bool("", value);
  if (name == "enable_icc" || name == "enable_ip_masquerade") return set && *set;
  if (name == "default_bridge" || name == "inhibit_ipv4") return set && !*set;
  return name == "name";
}

Result<Value> network_request(Stack& stack, const std::string& name, const Value& definition) {
  const std::string driver = text_at(definition, "driver");
  if (!driver.empty() && driver != "bridge" && driver != "overlay") {
    return invalid_argument("the driver " + driver +
                            " needs settings for each node; create the network with `shoal network "
                            "create --scope swarm`, and declare it as external");
  }
  Value request = Value::object({{"Name", name},
                                 {"Driver", "overlay"},
                                 {"Attachable", true},
                                 {"Internal", flag_at(definition, "internal")},
                                 {"EnableIPv4", at(definition, "enable_ipv4")},
                                 {"EnableIPv6", at(definition, "enable_ipv6")},
                                 {"Labels", at(definition, "labels")}});
  put_entry(request, "Labels", kStackLabel, stack.name);
  // This traffic has never left the host before, so a cluster's opt-out does not cover it.
  put(request, "Options.encrypted", "true");
  for (const auto& [key, value] : members_at(definition, "driver_opts")) {
    if (!key.starts_with(kBridgeOption)) {
      put_entry(request, "Options", key, value.text());
    } else if (is_harmless_bridge_option(key.substr(kBridgeOption.size()), value.text())) {
      stack.ignored.insert(key);
    } else {
      return invalid_argument("an overlay has no option " + key + "; remove the option");
    }
  }
  put(request, "IPAM.Driver", at(definition, "ipam.driver"));
  put(request, "IPAM.Options", at(definition, "ipam.options"));
  Value subnets = Value::array();
  for (const Value& subnet : items_at(definition, "ipam.config")) {
    subnets.push(Value::object({{"Subnet", at(subnet, "subnet")},
                                {"Gateway", at(subnet, "gateway")},
                                {"IPRange", at(subnet, "ip_range")},
                                {"AuxiliaryAddresses", at(subnet, "aux_addresses")}}));
  }
  put(request, "IPAM.Config", std::move(subnets));
  return request;
}

// Returns the key of a setting that the existing network lacks, or "".
std::string unmet_setting(const Value& request, const Value& existing) {
  if (flag_at(request, "Internal") != flag_at(existing, "Internal")) return "internal";
  if (flag_at(request, "EnableIPv6") && !flag_at(existing, "EnableIPv6")) return "enable_ipv6";
  for (const Value& subnet : items_at(request, "IPAM.Config")) {
    const Result<Prefix> wanted = Prefix::parse(text_at(subnet, "Subnet"));
    const auto& present = items_at(existing, "IPAM.Config");
    if (wanted && find_item(present, "Subnet", wanted->str()) == nullptr) return "ipam";
  }
  for (const auto& [key, value] : members_at(request, "Options")) {
    const bool same = entry_at(existing, "Options", key) == value.text();
    if (!same && key != "encrypted") return "driver_opts";
  }
  return "";
}

Status check_existing_network(Stack& stack, const Facts& facts, const Value& definition,
                              const Value& request, const Value& existing) {
  const std::string name = text_at(request, "Name");
  if (const std::string unmet = unmet_setting(request, existing); !unmet.empty()) {
    return conflict(
        format("{} exists with another value for {}, and a deployment changes no network; give the "
               "network another name",
               name, unmet));
  }
  if (!has_encryption(request) || has_encryption(existing)) return ok_status();
  const std::string problem =
      format("{} exists, and is not encrypted; run `{}`", name, encryption_command(name));
  if (!at(definition, "driver_opts.encrypted").is_null()) return conflict(problem);
  // Only a project that runs already may continue in cleartext without saying so.
  const bool runs = std::ranges::any_of(facts.services, [&](const auto& each) {
    return each.second.stack() == stack.name &&
           find_item(items_at(each.second.spec(), kNetworksPath), "Target",
                     text_at(existing, "Id")) != nullptr;
  });
  if (!runs) {
    return conflict(problem + R"(, or accept cleartext with `driver_opts: {encrypted: "false"}`)");
  }
  stack.warnings.insert("network " + problem);
  return ok_status();
}

Status define_network(Draft& draft, const std::string& name, const Value& definition) {
  Network& network = draft.stack.networks[name];
  const Value* of_cluster = nullptr;
  const Value* of_host = nullptr;
  for (const Value& each : draft.facts.networks) {
    if (text_at(each, "Name") != name) continue;
    (text_at(each, "Scope") == "swarm" ? of_cluster : of_host) = &each;
  }
  if (is_external(definition)) {
    if (of_cluster != nullptr || settings::is_predefined_network(name)) return ok_status();
    if (of_host != nullptr) return conflict(name + " exists only on this host; name an overlay");
    return not_found(
        "the external network does not exist; create it with `shoal network create -d overlay "
        "--attachable " +
        name + "`");
  }
  Value request = SHOAL_TRY(network_request(draft.stack, name, definition));
  network.definition = request;
  if (of_cluster != nullptr) {
    return check_existing_network(draft.stack, draft.facts, definition, request, *of_cluster);
  }
  network.request = std::move(request);
  if (of_host == nullptr) return ok_status();
  if (entry_at(*of_host, "Labels", kComposeProjectLabel) != draft.stack.name) {
    return conflict("this host has a local network " + name + "; give the network another name");
  }
  network.bridge = text_at(*of_host, "Id");
  return ok_status();
}

std::set<std::string> aliases_on(Draft& draft, const std::string& network, const Value& endpoint) {
  std::set<std::string> aliases = {draft.service.key, text_at(draft.source, "container_name"),
                                   text_at(draft.source, "hostname")};
  for (std::string& alias : texts_at(endpoint, "aliases")) aliases.insert(std::move(alias));
  for (const auto& [key, other] : members_at(draft.project.model, "services")) {
    if (at(other, "networks").find(network) == nullptr) continue;
    for (const std::string& link : texts_at(other, "links")) {
      if (link.starts_with(draft.service.key + ":"))
        aliases.insert(link.substr(link.find(':') + 1));
    }
  }
  aliases.erase("");
  std::erase_if(aliases, [&draft](const std::string& alias) {
    if (manager::check_endpoint_spec({.name = "task", .aliases = {alias}})) return false;
    draft.warn("the name " + alias + " does not resolve, because it is not a valid hostname");
    return true;
  });
  return aliases;
}

// Returns why Docker would not publish the service's ports, or "".
std::string why_ports_stay_closed(const Draft& draft) {
  const std::string mode = text_at(draft.source, "network_mode");
  if (mode == "host" || mode == "none") return "network_mode " + mode;
  const auto is_internal = [&](const auto& use) {
    const Value* const existing =
        find_item(draft.facts.networks, "Name", draft.project.name_of("networks", use.first));
    const Value& definition = draft.project.entry("networks", use.first);
    return is_external(definition) ? existing != nullptr && flag_at(*existing, "Internal")
                                   : flag_at(definition, "internal");
  };
  const Value::Object& networks = members_at(draft.source, "networks");
  return !networks.empty() && std::ranges::all_of(networks, is_internal) ? "only internal networks"
                                                                         : "";
}

struct PortUse {
  uint32_t published = 0;  // 0: the cluster allocates one
  std::string protocol;
  uint32_t target = 0;

  bool operator<(const PortUse& other) const {
    return std::tie(published, protocol, target) <
           std::tie(other.published, other.protocol, other.target);
  }
};

struct ProjectPorts {
  std::map<PortUse, const Value*> items;
  std::map<uint32_t, std::set<std::string>> addresses;  // by published port; "" stands for all
};

Status read_port(const Value& item, ProjectPorts& ports) {
  const std::string published = at(item, "published").is_null() ? "" : at(item, "published").text();
  const auto range = split(published.empty() ? "0" : std::string_view(published), '-');
  const uint32_t first = SHOAL_TRY(parse_unsigned("published", range.front()));
  const uint32_t last = SHOAL_TRY(parse_unsigned("published", range.back()));
  if (last < first || last > UINT16_MAX) {
    return invalid_argument("invalid published port " + published);
  }
  if (last - first >= kMaxPortRange) {
    return invalid_argument(
        format("the range {} has more than {} ports for one target port; narrow it", published,
               kMaxPortRange));
  }
  std::string address = text_at(item, "host_ip");
  if (!address.empty()) address = SHOAL_TRY(Ip::parse(address)).str();
  if (first == 0 && address == "0.0.0.0") address.clear();
  if (first == 0 && !address.empty()) {
    return invalid_argument("a port on " + address + " needs a published port; choose a number");
  }
  const std::string protocol = text_at(item, "protocol");
  const auto target = static_cast<uint32_t>(number_at(item, "target"));
  for (uint32_t port = first; port <= last; ++port) {
    ports.items[{port, protocol.empty() ? "tcp" : protocol, target}] = &item;
    ports.addresses[port].insert(address);
  }
  return ok_status();
}

// Returns the one address of a published port, or "" for all.
std::string bind_port(Draft& draft, uint32_t port, std::set<std::string> addresses) {
  const std::string label = bind_label(port);
  if (const std::string given = entry_at(draft.service.spec, "Labels", label); !given.empty()) {
    addresses.erase("");
    addresses.insert(given);
  }
  if (addresses == std::set<std::string>{"0.0.0.0", "::"}) return "";
  if (addresses == std::set<std::string>{"127.0.0.1", "::1"}) {
    draft.warn("ports: a port has one address, so " + std::to_string(port) + " is not open on ::1");
    addresses.erase("::1");
  }
  if (addresses.size() > 1) {
    draft.refuse("ports", "port " + std::to_string(port) +
                              " is published on several addresses; keep one, or use other ports");
  }
  const std::string& address = *addresses.rbegin();
  if (!address.empty()) put_entry(draft.service.spec, "Labels", label, address);
  return address == "0.0.0.0" || address == "::" ? "" : address;
}

}  // namespace

void translate_networks(Draft& draft) {
  std::string mode = text_at(draft.source, "network_mode");
  if (mode == "default") mode = "bridge";
  if (settings::is_predefined_network(mode)) {
    draft.append(kNetworksPath, Value::object({{"Target", mode}}));
    if (mode == "host") draft.host_ties.emplace_back("the host's network");
  } else if (!mode.empty()) {
    draft.refuse("network_mode",
                 "a task cannot share the network namespace of " + mode + "; use a network");
  }
  for (const auto& [key, endpoint] : members_at(draft.source, "networks")) {
    const std::string name = draft.project.name_of("networks", key);
    if (const Status defined = define_network(draft, name, draft.project.entry("networks", key));
        !defined) {
      draft.stack.refusals.insert("networks." + key + ": " + defined.error().message);
    }
    Value use = Value::object({{"Target", name}, {"DriverOpts", at(endpoint, "driver_opts")}});
    if (!settings::is_predefined_network(name)) {
      put(use, "Aliases", array_of(aliases_on(draft, key, endpoint)));
    }
    draft.append(kNetworksPath, std::move(use));
  }
}

void translate_ports(Draft& draft) {
  if (items_at(draft.source, "ports").empty()) return;
  if (const std::string why = why_ports_stay_closed(draft); !why.empty()) {
    return draft.warn("its ports are not published, because it has " + why);
  }
  ProjectPorts ports;
  for (const Value& item : items_at(draft.source, "ports")) {
    const Status read = read_port(item, ports);
    if (!read) draft.refuse("ports", read.error().message);
  }
  Value list = Value::array();
  std::vector<std::string> everywhere;
  for (const auto& [port, item] : ports.items) {
    const std::string address = bind_port(draft, port.published, ports.addresses[port.published]);
    // The routing mesh would open a loopback port on every node. Replicas on one node need it.
    const bool alone = draft.replicas() <= 1;
    const bool of_host = text_at(*item, "mode") == "host" || (!address.empty() && alone) ||
                         text_at(draft.source, "deploy.endpoint_mode") == "dnsrr";
    list.push(Value::object({{"Name", at(*item, "name")},
                             {"Protocol", port.protocol},
                             {"TargetPort", port.target},
                             {"PublishedPort", port.published},
                             {"PublishMode", of_host ? "host" : "ingress"}}));
    std::string text = port.published == 0 ? "a free port for " + std::to_string(port.target)
                                           : "port " + std::to_string(port.published);
    if (port.protocol != "tcp") text += "/" + port.protocol;
    if (!address.empty()) text += " on " + address;
    if (!of_host) everywhere.push_back(text);
    if (!address.empty() || (of_host && alone)) draft.host_ties.push_back(text);
  }
  put(draft.service.spec, kPortsPath, std::move(list));
  if (everywhere.empty()) return;
  draft.service.decisions.push_back("opens " + shortened(everywhere) + " on every node");
}

}  // namespace shoal::cli::deploy
