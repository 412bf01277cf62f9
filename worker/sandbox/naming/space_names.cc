#include "worker/sandbox/naming/space_names.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace shoal::worker {
namespace {

using dns::Name;

constexpr std::string_view kHostGateway = "host-gateway";
constexpr std::string_view kBridge = "bridge";
constexpr std::string_view kNdots = "ndots:";
constexpr size_t kMostHostname = 63;  // the kernel's is 64, with its end
constexpr size_t kMostOption = 64;
constexpr size_t kToldText = 64;  // of what came from outside, in a message

std::string told(std::string_view text) {
  std::string out;
  for (const char c : text.substr(0, kToldText)) out += c >= ' ' && c != '"' && c < 0x7f ? c : '?';
  return "\"" + out + (text.size() > kToldText ? "...\"" : "\"");
}

bool is_name_char(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
         c == '-' || c == '.';
}

// What can stand in a hosts file and be asked for.
bool is_host_name(std::string_view text) {
  return !text.empty() && text.front() != '.' && text.front() != '-' &&
         std::all_of(text.begin(), text.end(), is_name_char) && Name::from_text(text);
}

Status check_server(const Ip& ip) {
  if (ip == Ip::v4(0x7f00000b)) {
    return invalid_argument(
        "DNS server 127.0.0.11 is the resolver that would ask it: name another, or none to ask the "
        "host's");
  }
  if (!ip.is_unspecified() && !ip.is_multicast()) return ok_status();
  return invalid_argument("DNS server " + ip.str() + " is no address of one host");
}

Status check_search(const std::string& domain) {
  if (domain == "." || is_host_name(domain)) return ok_status();
  return invalid_argument("search domain " + told(domain) +
                          " is not possible: letters, digits, \"_\" and \"-\" in parts separated "
                          "by dots; \".\" for none at all");
}

Status check_option(const std::string& option) {
  const bool good =
      !option.empty() && option.size() <= kMostOption &&
      std::all_of(option.begin(), option.end(), [](char c) { return is_name_char(c) || c == ':'; });
  if (good) return ok_status();
  return invalid_argument(
      "DNS option " + told(option) +
      " is not possible: a word of resolv.conf(5), as \"ndots:1\" or \"rotate\"");
}

template <typename List>
Status check_count(const char* what, const List& list) {
  if (list.size() <= kMostNameSettings) return ok_status();
  return invalid_argument(std::to_string(list.size()) + " " + what + " are too many: at most " +
                          std::to_string(kMostNameSettings) + " are possible");
}

template <typename T>
void append(std::vector<T>& to, const std::vector<T>& from) {
  for (const T& item : from) {
    if (std::find(to.begin(), to.end(), item) == to.end()) to.push_back(item);
  }
}

bool asks_for_ndots(const std::string& option) {
  if (!option.starts_with(kNdots)) return false;
  unsigned value = 0;
  const char* const end = option.data() + option.size();
  const auto [stop, error] = std::from_chars(option.data() + kNdots.size(), end, value);
  return error == std::errc() && stop == end && value > 0;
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

Result<LinkSpec> parse_link(std::string_view text) {
  const size_t colon = text.find(':');
  const std::string_view endpoint = text.substr(0, colon);
  const std::string_view alias =
      colon == std::string_view::npos ? endpoint : text.substr(colon + 1);
  if (is_host_name(endpoint) && is_host_name(alias)) {
    return LinkSpec{std::string(endpoint), std::string(alias)};
  }
  return invalid_argument(
      "link " + told(text) +
      " is not possible: ENDPOINT or ENDPOINT:ALIAS is expected, as \"db:sql\"");
}

Result<HostSpec> parse_host(std::string_view text) {
  const size_t equals = text.find('=');
  const size_t end = equals == std::string_view::npos ? text.find(':') : equals;
  const Error wrong = invalid_argument(
      "host " + told(text) +
      " is not possible: NAME:ADDRESS is expected, as \"db:10.0.0.9\", \"db:fd00::9\" or "
      "\"db:host-gateway\"");
  if (end == std::string_view::npos || !is_host_name(text.substr(0, end))) return wrong;
  HostSpec host{std::string(text.substr(0, end)), std::nullopt};
  std::string_view address = text.substr(end + 1);
  if (address == kHostGateway) return host;
  if (address.starts_with('[') && address.ends_with(']')) {
    address = address.substr(1, address.size() - 2);
  }
  const Result<Ip> ip = Ip::parse(address);
  if (!ip) return wrong;
  host.ip = *ip;
  return host;
}

bool has_host(const manager::Network& network) { return network.spec.driver == kBridge; }

Status check_names(const manager::NameSettings& names, bool host_known) {
  SHOAL_TRY(check_count("links", names.links));
  SHOAL_TRY(check_count("DNS servers", names.servers));
  SHOAL_TRY(check_count("search domains", names.search));
  SHOAL_TRY(check_count("DNS options", names.options));
  SHOAL_TRY(check_count("hosts", names.hosts));
  const std::string& hostname = names.hostname;
  if (!hostname.empty() && (hostname.size() > kMostHostname || !is_host_name(hostname))) {
    return invalid_argument("hostname " + told(hostname) +
                            " is not possible: 1 to 63 letters, digits, \"_\", \"-\" and dots");
  }
  for (const std::string& link : names.links) SHOAL_TRY(parse_link(link));
  for (const Ip& server : names.servers) SHOAL_TRY(check_server(server));
  for (const std::string& domain : names.search) SHOAL_TRY(check_search(domain));
  for (const std::string& option : names.options) SHOAL_TRY(check_option(option));
  for (const std::string& text : names.hosts) {
    const HostSpec host = SHOAL_TRY(parse_host(text));
    if (!host.ip && !host_known) {
      return invalid_argument("host " + told(text) +
                              ": this host has no address on that network: attach the namespace to "
                              "a bridge too, and say it there; or say host-gateway-ips in the "
                              "configuration file");
    }
  }
  return ok_status();
}

void add_names(SpaceNames& to, const manager::Endpoint& endpoint, const manager::Network& network) {
  const manager::NameSettings& names = endpoint.spec.names;
  if (names == manager::NameSettings()) return;
  SpaceNames more;
  if (is_host_name(names.hostname)) {
    more.hostname = names.hostname;
    for (const Prefix& address : endpoint.addresses) {
      more.hosts.push_back({address.ip, names.hostname});
    }
  }
  for (const Ip& server : names.servers) {
    if (check_server(server)) more.resolver.servers.push_back(server);
  }
  for (const std::string& text : names.links) {
    const Result<LinkSpec> link = parse_link(text);
    if (!link) continue;
    const Name target = *Name::from_text(link->endpoint);
    more.resolver.links.push_back({*Name::from_text(link->alias), target, network.id});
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
  join(to, std::move(more));
}

void join(SpaceNames& to, SpaceNames later) {
  if (to.hostname.empty()) to.hostname = std::move(later.hostname);
  append(to.resolver.servers, later.resolver.servers);
  append(to.resolver.links, later.resolver.links);
  append(to.resolver.hosts, later.resolver.hosts);
  to.resolver.keeps_single_labels |= later.resolver.keeps_single_labels;
  append(to.search, later.search);
  append(to.options, later.options);
  append(to.hosts, later.hosts);
  append(to.gateways, later.gateways);
}

void add_defaults(SpaceNames& to, const NameDefaults& defaults) {
  for (const HostGateway& host : std::exchange(to.gateways, {})) {
    add_host(to, host.name, defaults.host_gateway.empty() ? host.ips : defaults.host_gateway);
  }
  if (to.search.empty()) to.search = defaults.search;
  if (!to.options.empty()) return;
  to.options = defaults.options;
  to.resolver.keeps_single_labels =
      std::any_of(to.options.begin(), to.options.end(), asks_for_ndots);
}

std::vector<std::string> further_names(const manager::EndpointSpec& spec) {
  std::vector<std::string> out = spec.aliases;
  if (!spec.names.hostname.empty()) out.push_back(spec.names.hostname);
  return out;
}

}  // namespace shoal::worker
