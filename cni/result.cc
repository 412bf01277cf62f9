#include "cni/result.h"

#include <algorithm>

#include "base/codec/text.h"

namespace shoal::cni {
namespace {

namespace json = boost::json;

bool is_ipv6_text(const std::string& address) { return address.find(':') != std::string::npos; }

// Returns the next hop of the interface's own default route for that address's family, or "".
std::string gateway_for(const external::Interface& interface, const std::string& address) {
  for (const external::Route& route : interface.routes()) {
    if (route.destination() == (is_ipv6_text(address) ? "::/0" : "0.0.0.0/0")) {
      return route.gateway();
    }
  }
  return {};
}

json::object interface_json(const Request& request, const external::Interface& interface) {
  json::object out;
  out["name"] = interface.name();
  out["mac"] = interface.mac();
  if (request.version >= Version::k110 && interface.mtu() != 0) out["mtu"] = interface.mtu();
  out["sandbox"] = request.environment.netns;
  return out;
}

json::object ip_json(const Request& request, const external::Interface& interface, size_t index,
                     const std::string& address) {
  json::object out;
  if (request.version < Version::k100) out["version"] = is_ipv6_text(address) ? "6" : "4";
  out["interface"] = index;
  out["address"] = address;
  const std::string gateway = gateway_for(interface, address);
  if (!gateway.empty()) out["gateway"] = gateway;
  return out;
}

// A list in the configuration's "dns" replaces the daemon's. Those of earlier plugins follow.
Result<json::object> dns_json(const Request& request, const json::object& previous,
                              const external::Endpoint& endpoint) {
  const json::object* const configured = SHOAL_TRY(object_field(request.config, "dns"));
  const json::object* const earlier = SHOAL_TRY(object_field(previous, "dns"));
  json::object out = *earlier;
  for (const auto& [name, ours] :
       {std::pair("nameservers", &endpoint.nameservers()), std::pair("search", &endpoint.search()),
        std::pair("options", &endpoint.dns_options())}) {
    std::vector<std::string> values = SHOAL_TRY(strings_field(*configured, name));
    if (values.empty()) values.assign(ours->begin(), ours->end());
    const std::vector<std::string> others = SHOAL_TRY(strings_field(*earlier, name));
    values.insert(values.end(), others.begin(), others.end());
    json::array list;
    std::set<std::string_view> seen;
    for (const std::string& value : values) {
      if (seen.insert(value).second) list.emplace_back(value);
    }
    if (!list.empty()) out[name] = std::move(list);
  }
  const std::string domain = SHOAL_TRY(string_field(*configured, "domain"));
  if (!domain.empty()) out["domain"] = domain;
  return out;
}

Result<Prefix> prefix_field(const json::object& object, std::string_view name) {
  const std::string text = SHOAL_TRY(string_field(object, name));
  Result<Prefix> prefix = Prefix::parse(text);
  if (prefix) return prefix;
  return invalid_argument("invalid " + std::string(name) + " " + quote(text) + " in prevResult");
}

// What prevResult says about the request's interface.
struct Listed {
  bool found = false;
  std::string mac;
  std::set<Prefix> addresses;
  std::set<Prefix> routes;
};

Result<Listed> read_listed(const Request& request) {
  const json::object* const previous = SHOAL_TRY(object_field(request.config, "prevResult"));
  const auto interfaces = SHOAL_TRY(objects_field(*previous, "interfaces"));
  const auto ips = SHOAL_TRY(objects_field(*previous, "ips"));
  const auto routes = SHOAL_TRY(objects_field(*previous, "routes"));
  Listed listed;
  int64_t index = -1;
  for (size_t i = 0; i < interfaces.size(); ++i) {
    const std::string name = SHOAL_TRY(string_field(*interfaces[i], "name"));
    const std::string sandbox = SHOAL_TRY(string_field(*interfaces[i], "sandbox"));
    if (name != request.environment.ifname || sandbox.empty()) continue;
    listed.found = true;
    listed.mac = SHOAL_TRY(string_field(*interfaces[i], "mac"));
    index = static_cast<int64_t>(i);
  }
  for (const json::object* ip : ips) {
    const json::value* const interface = find_field(*ip, "interface");
    if (interface == nullptr || !interface->is_int64() || interface->get_int64() != index) continue;
    listed.addresses.insert(SHOAL_TRY(prefix_field(*ip, "address")));
  }
  for (const json::object* route : routes) {
    listed.routes.insert(SHOAL_TRY(prefix_field(*route, "dst")));
  }
  return listed;
}

void compare_link(const external::Interface& interface, Listed listed, const Observed& observed,
                  std::vector<std::string>& out) {
  const std::string what = "interface " + interface.name();
  const Link* const link = observed.find(interface.name());
  if (link == nullptr) return out.push_back(what + " is missing");
  if (!link->up) out.push_back(what + " is down");
  if (!listed.mac.empty() && !equal_ignoring_case(listed.mac, link->mac)) {
    out.push_back(what + " has MAC address " + link->mac + " instead of " + shorten(listed.mac));
  }
  for (const std::string& text : interface.addresses()) {
    if (const Result<Prefix> address = Prefix::parse(text)) listed.addresses.insert(*address);
  }
  for (const Prefix& address : listed.addresses) {
    if (!link->addresses.contains(address)) out.push_back(what + " lacks address " + address.str());
  }
}

}  // namespace

Result<json::object> result_of(const Request& request, const external::Endpoint& endpoint) {
  const json::object* const previous = SHOAL_TRY(object_field(request.config, "prevResult"));
  json::array interfaces = *SHOAL_TRY(array_field(*previous, "interfaces"));
  json::array ips = *SHOAL_TRY(array_field(*previous, "ips"));
  json::array routes = *SHOAL_TRY(array_field(*previous, "routes"));
  json::object dns = SHOAL_TRY(dns_json(request, *previous, endpoint));
  if (!endpoint.interfaces().empty()) {
    const external::Interface& own = endpoint.interfaces(0);
    for (const std::string& address : own.addresses()) {
      ips.emplace_back(ip_json(request, own, interfaces.size(), address));
    }
    interfaces.emplace_back(interface_json(request, own));
  }
  for (const external::Interface& interface : endpoint.interfaces()) {
    for (const external::Route& route : interface.routes()) {
      json::object entry;
      entry["dst"] = route.destination();
      if (!route.gateway().empty()) entry["gw"] = route.gateway();
      routes.emplace_back(std::move(entry));
    }
  }
  json::object result = *previous;
  result["cniVersion"] = kVersions.at(static_cast<size_t>(request.version));
  result["interfaces"] = std::move(interfaces);
  result["ips"] = std::move(ips);
  if (!routes.empty()) result["routes"] = std::move(routes);
  result["dns"] = std::move(dns);
  return result;
}

Result<std::vector<std::string>> differences(const Request& request,
                                             const external::Endpoint& endpoint,
                                             const Observed& observed) {
  Listed listed = SHOAL_TRY(read_listed(request));
  std::vector<std::string> out;
  if (!listed.found) out.push_back("prevResult lacks interface " + request.environment.ifname);
  for (const external::Interface& interface : endpoint.interfaces()) {
    compare_link(interface, listed, observed, out);
    // prevResult describes only the first interface.
    listed.mac.clear();
    listed.addresses.clear();
  }
  for (const Prefix& to : listed.routes) {
    if (!observed.routes.contains(to)) out.push_back("the route to " + to.str() + " is missing");
  }
  return out;
}

}  // namespace shoal::cni
