#include "worker/sandbox/naming/space_names.h"

#include <algorithm>
#include <utility>

#include "base/types/number.h"

namespace shoal::worker {
namespace {

using dns::Name;

constexpr std::string_view kBridge = "bridge";
constexpr std::string_view kNdots = "ndots:";

template <typename T>
void append(std::vector<T>& to, const std::vector<T>& from) {
  for (const T& item : from) {
    if (std::find(to.begin(), to.end(), item) == to.end()) to.push_back(item);
  }
}

bool asks_for_ndots(const std::string& option) {
  return option.starts_with(kNdots) &&
         parse_number<unsigned>(option.substr(kNdots.size())).value_or(0) > 0;
}

void add_host(SpaceNames& to, const std::string& name, const std::vector<Ip>& ips) {
  for (const Ip& ip : ips) {
    append(to.resolver.hosts, {{*Name::from_text(name), ip}});
    append(to.hosts, {{ip, name}});
  }
}

HostGateway gateway_of(const HostSpec& host, const manager::Network& network) {
  HostGateway out{host.name, {}};
  if (!has_host(network)) return out;
  for (const manager::Subnet& subnet : network.subnets) out.ips.push_back(subnet.gateway);
  return out;
}

}  // namespace

bool has_host(const manager::Network& network) { return network.spec.driver == kBridge; }

void add_names(SpaceNames& to, const manager::Endpoint& endpoint, const manager::Network& network) {
  const manager::NameSettings& names = endpoint.spec.names;
  if (names == manager::NameSettings()) return;
  SpaceNames more;
  if (is_host_name(names.hostname)) {
    more.hostname = names.hostname;
    for (const Prefix& address : endpoint.addresses) {
      more.own.push_back({address.ip, names.hostname});
    }
  }
  for (const ZonedIp& server : names.servers) {
    if (check_server(server.ip)) more.resolver.servers.push_back(server);
  }
  for (const std::string& text : names.links) {
    const Result<LinkSpec> link = parse_link(text);
    if (!link) continue;
    const Name target = *Name::from_text(dns_name_of(link->endpoint));
    more.resolver.links.push_back({*Name::from_text(dns_name_of(link->alias)), target, network.id});
    // Where names are found by links only, the endpoint's own is one of them.
    if (link->alias != link->endpoint) more.resolver.links.push_back({target, target, network.id});
  }
  for (const std::string& text : names.hosts) {
    const Result<HostSpec> host = parse_host(text);
    if (!host) continue;
    if (host->ip) {
      add_host(more, host->name, {*host->ip});
    } else {
      more.gateways.push_back(gateway_of(*host, network));
    }
  }
  for (const std::string& domain : names.search) {
    if (check_search(domain)) more.search.push_back(domain);
  }
  for (const std::string& option : names.options) {
    if (!check_option(option)) continue;
    more.options.push_back(option);
    if (asks_for_ndots(option)) more.resolver.keeps_single_labels = true;
  }
  merge_names(to, std::move(more));
}

void merge_names(SpaceNames& to, SpaceNames later) {
  if (to.hostname.empty()) to.hostname = std::move(later.hostname);
  append(to.resolver.servers, later.resolver.servers);
  append(to.resolver.links, later.resolver.links);
  append(to.resolver.hosts, later.resolver.hosts);
  to.resolver.keeps_single_labels |= later.resolver.keeps_single_labels;
  append(to.search, later.search);
  append(to.options, later.options);
  append(to.hosts, later.hosts);
  append(to.own, later.own);
  append(to.gateways, later.gateways);
}

void add_defaults(SpaceNames& to, const NameDefaults& defaults) {
  for (const HostGateway& host : std::exchange(to.gateways, {})) {
    add_host(to, host.name, defaults.host_gateway.empty() ? host.ips : defaults.host_gateway);
  }
  to.default_servers = defaults.servers;
  if (to.search.empty()) to.search = defaults.search;
  if (!to.options.empty()) return;
  to.options = defaults.options;
  to.resolver.keeps_single_labels =
      std::any_of(to.options.begin(), to.options.end(), asks_for_ndots);
}

std::vector<std::string> further_names(const manager::EndpointSpec& spec) {
  std::vector<std::string> out = spec.aliases;
  if (!spec.names.hostname.empty()) out.push_back(spec.names.hostname);
  // Links find an endpoint by this name.
  if (!spec.name.empty() && !is_host_name(spec.name)) out.push_back(dns_name_of(spec.name));
  return out;
}

}  // namespace shoal::worker
