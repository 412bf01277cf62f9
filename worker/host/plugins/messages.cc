#include "worker/host/plugins/messages.h"

#include <algorithm>
#include <boost/json/serialize.hpp>

#include "containers/plugins/answer.h"

namespace shoal::worker::plugin {
namespace {

namespace json = boost::json;

constexpr char kGeneric[] = "com.docker.network.generic";
constexpr char kEnable4[] = "com.docker.network.enable_ipv4";
constexpr char kEnable6[] = "com.docker.network.enable_ipv6";
constexpr char kInternal[] = "com.docker.network.internal";
constexpr char kExposed[] = "com.docker.network.endpoint.exposedports";
constexpr char kPortMap[] = "com.docker.network.portmap";
constexpr char kMacAddress[] = "com.docker.network.endpoint.macaddress";
constexpr char kAddressType[] = "RequestAddressType";
constexpr char kGateway[] = "com.docker.network.gateway";
constexpr size_t kLongestLink = 15;    // the kernel's IFNAMSIZ with its end
constexpr size_t kLongestPrefix = 11;  // leaves room for a number
// libnetwork's types.NEXTHOP; its other is CONNECTED, without a next hop.
constexpr int64_t kNextHop = 0;

json::object strings(const std::map<std::string, std::string>& pairs) {
  json::object out;
  for (const auto& [key, value] : pairs) out[key] = value;
  return out;
}

json::object named(const NetworkId& network) { return {{"NetworkID", network.view()}}; }
json::object named(const manager::Endpoint& endpoint) {
  return {{"NetworkID", endpoint.network_id.view()}, {"EndpointID", endpoint.id.view()}};
}

Call call(const std::string& plugin, const char* method, const json::object& body) {
  return {plugin, method, json::serialize(body)};
}

json::object network_options(const manager::NetworkSpec& spec) {
  json::object out{
      {kGeneric, strings(spec.options)}, {kEnable4, !spec.no_ipv4}, {kEnable6, spec.ipv6}};
  if (spec.internal) out[kInternal] = true;
  return out;
}

json::array subnets_of(const manager::Network& network, const Addressing& addressing,
                       Family family) {
  json::array out;
  for (const OpenPool& pool : addressing.open_pools) {
    if (pool.family != family) continue;
    json::object item{{"AddressSpace", addressing.space},
                      {"Pool", family == Family::kV4 ? "0.0.0.0/0" : "::/0"}};
    if (pool.gateway) item["Gateway"] = pool.gateway->str();
    out.push_back(std::move(item));
  }
  for (const manager::Subnet& subnet : network.subnets) {
    if (subnet.prefix.ip.family() != family) continue;
    const auto with_length = [&](const Ip& ip) { return Prefix{ip, subnet.prefix.length}.str(); };
    json::object item{{"AddressSpace", addressing.space}, {"Pool", subnet.prefix.str()}};
    if (!subnet.gateway.is_unspecified()) item["Gateway"] = with_length(subnet.gateway);
    json::object aux;
    for (const auto& [name, ip] : subnet.aux_addresses) aux[name] = with_length(ip);
    if (!aux.empty()) item["AuxAddresses"] = std::move(aux);
    out.push_back(std::move(item));
  }
  return out;
}

// Docker's types.TransportPort and types.PortBinding.
void put_ports(const std::vector<PortSpec>& ports, json::object& options) {
  json::array exposed;
  json::array mapped;
  for (const PortSpec& port : ports) {
    const int protocol = static_cast<int>(port.protocol);
    for (size_t i = 0; i < port.port.size(); ++i) {
      const size_t inside = port.port.first + i;
      exposed.push_back(json::object{{"Proto", protocol}, {"Port", inside}});
      json::object item{{"Proto", protocol}, {"IP", ""}, {"Port", inside}};
      item["HostIP"] = port.host_ip ? port.host_ip->str() : "";
      const bool each = port.host && port.host->size() == port.port.size();
      item["HostPort"] = !port.host ? 0 : port.host->first + (each ? i : 0);
      item["HostPortEnd"] = !port.host ? 0 : each ? port.host->first + i : port.host->last;
      mapped.push_back(std::move(item));
    }
  }
  options[kExposed] = std::move(exposed);
  options[kPortMap] = std::move(mapped);
}

// Null when the endpoint has none of that family.
const Prefix* address_of(const manager::Endpoint& endpoint, Family family) {
  const auto found =
      std::find_if(endpoint.addresses.begin(), endpoint.addresses.end(),
                   [&](const Prefix& address) { return address.ip.family() == family; });
  return found == endpoint.addresses.end() ? nullptr : &*found;
}

bool is_ifname(std::string_view name, size_t longest) {
  return name.size() <= longest && name != "." && name != ".." &&
         std::all_of(name.begin(), name.end(), [](char c) {
           return c > ' ' && c < 0x7f && c != '/' && c != ':' && c != '"' && c != '%';
         });
}

Status add_gateway(const Answer& answer, const char* key, Family family, JoinAnswer& out) {
  const std::string text = SHOAL_TRY(answer.text(key));
  if (text.empty()) return ok_status();
  const Result<Ip> ip = Ip::parse(text);
  if (!ip || ip->family() != family || ip->is_unspecified() || ip->is_multicast()) {
    return wrong(std::string(key) + " \"" + told(text) + "\" is not a valid gateway");
  }
  out.gateways.push_back(*ip);
  return ok_status();
}

Result<vxlan::Way> way_of(const json::value& value) {
  if (!value.is_object()) return wrong("a static route is not an object");
  const json::object& route = value.get_object();
  const std::string destination = SHOAL_TRY(Answer::text_of(route, "Destination"));
  const std::string next_hop = SHOAL_TRY(Answer::text_of(route, "NextHop"));
  const Result<Prefix> prefix = Prefix::parse(destination);
  if (!prefix) {
    return wrong("\"" + told(destination) + "\" is not a valid destination for a static route");
  }
  vxlan::Way out{prefix->network(), {}};
  const json::value* const type = field(route, "RouteType");
  if (type != nullptr && !type->is_int64()) return wrong("RouteType is not an integer");
  if ((type == nullptr ? kNextHop : type->get_int64()) != kNextHop) return out;
  const Result<Ip> ip = Ip::parse(next_hop);
  if (!ip || ip->family() != prefix->ip.family() || ip->is_unspecified() || ip->is_multicast()) {
    return wrong("\"" + told(next_hop) + "\" is not a valid next hop for " + prefix->str());
  }
  out.gateway = *ip;
  return out;
}

// A static default route competes with the gateways of other networks, so it becomes a gateway.
void add_route(const vxlan::Way& route, JoinAnswer& out) {
  if (route.destination.length != 0) return out.ways.push_back(route);
  const Ip& all = route.destination.ip;
  if (std::ranges::count(out.gateways, all.family(), &Ip::family) == 0) {
    out.gateways.push_back(route.gateway.value_or(all));
  }
}

Status take_address(const json::object& interface, const char* key, Family family,
                    manager::Endpoint& endpoint) {
  const std::string text = SHOAL_TRY(Answer::text_of(interface, key));
  if (text.empty()) return ok_status();
  const Result<Prefix> address = Prefix::parse(text);
  if (!address || address->ip.family() != family || address->ip.is_unspecified() ||
      address->ip.is_multicast()) {
    return wrong(std::string(key) + " \"" + told(text) + "\" is not an interface address");
  }
  if (const Prefix* const own = address_of(endpoint, family)) {
    if (*own == *address) return ok_status();
    return wrong("it replaces the address " + own->str() + " with " + address->str() +
                 "; a driver that chooses addresses needs --ipam-driver null");
  }
  auto& all = endpoint.addresses;
  all.insert(family == Family::kV4 ? all.begin() : all.end(), *address);
  return ok_status();
}

}  // namespace

Call get_capabilities(const std::string& plugin) {
  return call(plugin, "NetworkDriver.GetCapabilities", {});
}

Result<bool> parse_is_global(std::string_view text) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  const std::string scope = SHOAL_TRY(answer.text("Scope"));
  if (scope == "local" || scope == "global") return scope == "global";
  return wrong("the scope \"" + told(scope) + "\" is neither local nor global");
}

Result<bool> parse_checks_gateways(std::string_view text) {
  return SHOAL_TRY(Answer::parse(text)).flag("GwAllocChecker");
}

Call check_gateways(const std::string& plugin, const manager::NetworkSpec& spec) {
  json::object body;
  body["Options"] = network_options(spec);
  return call(plugin, "NetworkDriver.GwAllocCheck", body);
}

Result<std::set<Family>> parse_skipped_gateways(std::string_view text) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  std::set<Family> out;
  if (SHOAL_TRY(answer.flag("SkipIPv4"))) out.insert(Family::kV4);
  if (SHOAL_TRY(answer.flag("SkipIPv6"))) out.insert(Family::kV6);
  return out;
}

Call create_network(const std::string& plugin, const manager::Network& network,
                    const Addressing& addressing) {
  json::object body = named(network.id);
  body["Options"] = network_options(network.spec);
  body["IPv4Data"] = subnets_of(network, addressing, Family::kV4);
  body["IPv6Data"] = subnets_of(network, addressing, Family::kV6);
  return call(plugin, "NetworkDriver.CreateNetwork", body);
}

Call delete_network(const std::string& plugin, const NetworkId& network) {
  return call(plugin, "NetworkDriver.DeleteNetwork", named(network));
}

Call create_endpoint(const std::string& plugin, const manager::Endpoint& endpoint,
                     const std::vector<PortSpec>& ports) {
  const auto text = [&](Family family) {
    const Prefix* const address = address_of(endpoint, family);
    return address == nullptr ? std::string() : address->str();
  };
  json::object body = named(endpoint);
  body["Interface"] =
      json::object{{"Address", text(Family::kV4)},
                   {"AddressIPv6", text(Family::kV6)},
                   {"MacAddress", endpoint.mac.is_zero() ? "" : endpoint.mac.str()}};
  json::object options = strings(endpoint.spec.driver_options);
  put_ports(ports, options);
  body["Options"] = std::move(options);
  return call(plugin, "NetworkDriver.CreateEndpoint", body);
}

Result<manager::Endpoint> parse_endpoint(std::string_view text, manager::Endpoint endpoint) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  const json::object* const interface = SHOAL_TRY(answer.object("Interface"));
  if (interface == nullptr) return endpoint;
  SHOAL_TRY(take_address(*interface, "Address", Family::kV4, endpoint));
  SHOAL_TRY(take_address(*interface, "AddressIPv6", Family::kV6, endpoint));
  const std::string mac = SHOAL_TRY(Answer::text_of(*interface, "MacAddress"));
  if (mac.empty()) return endpoint;
  const Result<Mac> parsed = Mac::parse(mac);
  if (!parsed) return wrong("\"" + told(mac) + "\" is not a MAC address");
  if (!endpoint.mac.is_zero() && *parsed != endpoint.mac) {
    return wrong("it replaces the MAC address " + endpoint.mac.str() + " with " + parsed->str());
  }
  endpoint.mac = *parsed;
  return endpoint;
}

Call join(const std::string& plugin, const manager::Endpoint& endpoint, const std::string& sandbox,
          const std::vector<PortSpec>& ports) {
  json::object body = named(endpoint);
  body["SandboxKey"] = sandbox;
  put_ports(ports, body["Options"].emplace_object());
  return call(plugin, "NetworkDriver.Join", body);
}

Result<JoinAnswer> parse_join(std::string_view text) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  JoinAnswer out;
  out.ifname_prefix = "eth";
  if (const json::object* const name = SHOAL_TRY(answer.object("InterfaceName"))) {
    out.link = SHOAL_TRY(Answer::text_of(*name, "SrcName"));
    const std::string prefix = SHOAL_TRY(Answer::text_of(*name, "DstPrefix"));
    if (!prefix.empty()) out.ifname_prefix = prefix;
  }
  if (!is_ifname(out.link, kLongestLink) || !is_ifname(out.ifname_prefix, kLongestPrefix)) {
    return wrong("\"" + told(out.link) + "\" and \"" + told(out.ifname_prefix) +
                 "\" are not a valid interface name and prefix");
  }
  SHOAL_TRY(add_gateway(answer, "Gateway", Family::kV4, out));
  SHOAL_TRY(add_gateway(answer, "GatewayIPv6", Family::kV6, out));
  const json::array* const routes = SHOAL_TRY(answer.list("StaticRoutes", kMaxWays));
  for (size_t i = 0; routes != nullptr && i < routes->size(); ++i) {
    add_route(SHOAL_TRY(way_of((*routes)[i])), out);
  }
  // The kernel accepts a next hop only if it already has an on-link route to it.
  std::ranges::stable_partition(out.ways, [](const vxlan::Way& way) { return !way.gateway; });
  out.needs_gwbridge = !SHOAL_TRY(answer.flag("DisableGatewayService")) && out.gateways.empty();
  return out;
}

Call program_external(const std::string& plugin, const manager::Endpoint& endpoint,
                      const std::vector<PortSpec>& ports) {
  json::object body = named(endpoint);
  json::object options;
  put_ports(ports, options);
  body["Options"] = std::move(options);
  return call(plugin, "NetworkDriver.ProgramExternalConnectivity", body);
}

Call revoke_external(const std::string& plugin, const manager::Endpoint& endpoint) {
  return call(plugin, "NetworkDriver.RevokeExternalConnectivity", named(endpoint));
}

Call leave(const std::string& plugin, const manager::Endpoint& endpoint) {
  return call(plugin, "NetworkDriver.Leave", named(endpoint));
}

Call delete_endpoint(const std::string& plugin, const manager::Endpoint& endpoint) {
  return call(plugin, "NetworkDriver.DeleteEndpoint", named(endpoint));
}

Call get_ipam_capabilities(const std::string& plugin) {
  return call(plugin, "IpamDriver.GetCapabilities", {});
}

Result<IpamCapabilities> parse_ipam_capabilities(std::string_view text) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  IpamCapabilities out;
  out.needs_mac = SHOAL_TRY(answer.flag("RequiresMACAddress"));
  out.needs_replay = SHOAL_TRY(answer.flag("RequiresRequestReplay"));
  return out;
}

Call get_address_spaces(const std::string& plugin) {
  return call(plugin, "IpamDriver.GetDefaultAddressSpaces", {});
}

Result<std::string> parse_local_space(std::string_view text) {
  return SHOAL_TRY(Answer::parse(text)).text("LocalDefaultAddressSpace");
}

Call request_pool(const std::string& plugin, const std::string& space,
                  const manager::SubnetSpec& asked, Family family,
                  const std::map<std::string, std::string>& options) {
  return call(plugin, "IpamDriver.RequestPool",
              {{"AddressSpace", space},
               {"Pool", asked.subnet ? asked.subnet->str() : ""},
               {"SubPool", asked.ip_range ? asked.ip_range->str() : ""},
               {"Options", strings(options)},
               {"V6", family == Family::kV6}});
}

Result<Pool> parse_pool(std::string_view text, Family family) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  Pool out;
  out.id = SHOAL_TRY(answer.text("PoolID"));
  if (out.id.empty() || out.id.size() > kMaxPoolId)
    return wrong("the pool ID is empty or too long");
  const std::string subnet = SHOAL_TRY(answer.text("Pool"));
  const Result<Prefix> prefix = Prefix::parse(subnet);
  if (!prefix || *prefix != prefix->network() || prefix->ip.family() != family) {
    return wrong("\"" + told(subnet) + "\" is not a subnet of the requested address family");
  }
  out.subnet = *prefix;
  return out;
}

Result<std::optional<Prefix>> parse_pool_gateway(std::string_view text, Family family) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  const json::object* const data = SHOAL_TRY(answer.object("Data"));
  if (data == nullptr) return std::optional<Prefix>();
  const std::string gateway = SHOAL_TRY(Answer::text_of(*data, kGateway));
  if (gateway.empty()) return std::optional<Prefix>();
  const Result<Prefix> prefix = Prefix::parse(gateway);
  if (prefix && prefix->ip.family() == family) return std::optional(*prefix);
  return wrong("\"" + told(gateway) + "\" is not a gateway of the pool in CIDR form");
}

Call release_pool(const std::string& plugin, const Pool& pool) {
  return call(plugin, "IpamDriver.ReleasePool", {{"PoolID", pool.id}});
}

Call request_address(const std::string& plugin, const Pool& pool, const std::optional<Ip>& asked,
                     AddressUse use, const Mac& mac) {
  json::object options;
  if (use == AddressUse::kGateway) options[kAddressType] = kGateway;
  if (!mac.is_zero()) options[kMacAddress] = mac.str();
  return call(plugin, "IpamDriver.RequestAddress",
              {{"PoolID", pool.id},
               {"Address", asked ? asked->str() : ""},
               {"Options", std::move(options)}});
}

Result<Prefix> parse_address(std::string_view text, const Pool& pool) {
  const Answer answer = SHOAL_TRY(Answer::parse(text));
  const std::string address = SHOAL_TRY(answer.text("Address"));
  const Result<Prefix> prefix = Prefix::parse(address);
  if (prefix && pool.subnet.contains(prefix->ip)) return *prefix;
  return wrong("\"" + told(address) + "\" is not an address in " + pool.subnet.str());
}

Call release_address(const std::string& plugin, const Pool& pool, const Ip& ip) {
  return call(plugin, "IpamDriver.ReleaseAddress", {{"PoolID", pool.id}, {"Address", ip.str()}});
}

}  // namespace shoal::worker::plugin
