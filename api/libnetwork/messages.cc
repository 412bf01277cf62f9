#include "api/libnetwork/messages.h"

#include <algorithm>

#include "base/types/ip.h"
#include "base/types/strings.h"

namespace shoal::api::libnetwork {
namespace {

// Without --subnet, the pools are placeholders too. Docker accepts addresses outside a pool, but it
// asks for another pool as long as one overlaps with a route or a name server of the host. Only
// 0.0.0.0/0 is exempt from that.
constexpr char kAnyPoolV4[] = "0.0.0.0/0";
constexpr char kAnyPoolV6[] = "100::/64";
constexpr char kGatewayLabel[] = "com.docker.network.gateway";
constexpr int kNextHopRoute = 0;
constexpr int kConnectedRoute = 1;

Status read_pools(const JsonInput& pools, std::string& first_id, DockerNetwork& network) {
  for (const JsonInput& pool : pools.items()) {
    if (pool["AddressSpace"].string() != kAddressSpace) {
      return invalid_argument(
          "a shoal network gets its addresses from the cluster: add --ipam-driver shoal");
    }
    if (!first_id.empty()) {
      return invalid_argument("a shoal network takes at most one --subnet of each address family");
    }
    first_id = SHOAL_TRY(Prefix::parse(pool["Gateway"].string())).ip.str();
    const std::string subnet = pool["Pool"].string();
    if (subnet != kAnyPoolV4 && subnet != kAnyPoolV6) network.subnets.push_back(subnet);
  }
  return ok_status();
}

}  // namespace

std::string make_pool_id(bool v6, uint64_t random) {
  constexpr uint32_t kPools = (1U << 24) - 1;
  const uint32_t number = 1 + static_cast<uint32_t>(random % kPools);
  if (!v6) return Ip::v4(number).str();
  return Ip::from_number(Family::kV6, (static_cast<unsigned __int128>(1) << 120) | number).str();
}

Result<Value> answer_pool_request(const JsonInput& request, const std::string& pool_id) {
  const bool v6 = request["V6"].boolean();
  std::string pool = request["Pool"].string();
  const auto options = request["Options"].string_map();
  const bool has_range = request["SubPool"].has_value();
  SHOAL_TRY(request.status());
  if (!options.empty()) {
    return invalid_argument("unknown IPAM option \"" + options.begin()->first +
                            "\": the shoal IPAM driver has no options");
  }
  if (has_range) {
    return invalid_argument(
        "the cluster allocates a shoal network's addresses: pass --ip-range to `shoal network "
        "create` instead");
  }
  if (pool.empty()) pool = v6 ? kAnyPoolV6 : kAnyPoolV4;
  return Value::object(
      {{"PoolID", pool_id},
       {"Pool", pool},
       {"Data", Value::object({{kGatewayLabel, pool_id + (v6 ? "/128" : "/32")}})}});
}

Status check_address_options(const JsonInput& request) {
  if (request["Options"]["RequestAddressType"].string() != kGatewayLabel) return ok_status();
  return invalid_argument(
      "a shoal network has no gateway, because containers reach the outside through "
      "docker_gwbridge: omit --gateway");
}

Result<DockerNetwork> parse_new_network(const JsonInput& request) {
  DockerNetwork network;
  network.id = request["NetworkID"].string();
  SHOAL_TRY(read_pools(request["IPv4Data"], network.pool_v4, network));
  SHOAL_TRY(read_pools(request["IPv6Data"], network.pool_v6, network));
  const auto options = request["Options"]["com.docker.network.generic"].string_map();
  SHOAL_TRY(request.status());
  if (network.id.empty()) return invalid_argument("the request names no network");
  if (network.pool_v4.empty() && network.pool_v6.empty()) {
    return invalid_argument("a shoal network needs an address pool: add --ipam-driver shoal");
  }
  for (const auto& [name, value] : options) {
    // Docker itself applies these two.
    if (name == "com.docker.network.enable_ipv4" || name == "com.docker.network.enable_ipv6") {
      continue;
    }
    if (name != "network") {
      return invalid_argument("unknown option \"" + name +
                              "\": the only option is network=NAME; pass the overlay's options to "
                              "`shoal network create`");
    }
    if (value.empty()) return invalid_argument("option \"network\" needs the name of an overlay");
    network.overlay = value;
    network.by_option = true;
  }
  return network;
}

Status check_endpoint_options(const JsonInput& request) {
  for (const auto& [name, value] : request["Options"].members()) {
    // Docker mixes its own settings, such as the published ports, with --driver-opt.
    if (name.starts_with("com.docker.network.")) continue;
    return invalid_argument("unknown driver option \"" + name +
                            "\": the endpoints of a shoal network have no options");
  }
  return ok_status();
}

Status check_overlay(const DockerNetwork& network, const external::CheckExternalResponse& overlay) {
  const std::string name = "Shoal network \"" + network.overlay + "\"";
  if (overlay.driver() != "overlay") {
    return invalid_argument(name + " has the driver " + overlay.driver() +
                            ": Docker's containers can join only overlays");
  }
  const std::string all = join(overlay.subnets(), ", ");
  const auto is_foreign = [&](const std::string& subnet) {
    return std::ranges::count(overlay.subnets(), subnet) == 0;
  };
  if (const auto foreign = std::ranges::find_if(network.subnets, is_foreign);
      foreign != network.subnets.end()) {
    return invalid_argument("--subnet " + *foreign + " is not a subnet of " + name + " (" + all +
                            "): create the Docker network with that subnet, or without --subnet");
  }
  if (!network.pool_v6.empty() && all.find(':') == std::string::npos) {
    return invalid_argument(name + " has no IPv6 subnet: create the Docker network without --ipv6");
  }
  return ok_status();
}

Result<Value> answer_join(const external::Endpoint& endpoint) {
  if (endpoint.interfaces().empty()) return internal_error("the endpoint has no interface");
  const external::Interface& link = endpoint.interfaces(0);
  Value routes = Value::array();
  for (const external::Route& route : link.routes()) {
    routes.push(
        Value::object({{"Destination", route.destination()},
                       {"RouteType", route.gateway().empty() ? kConnectedRoute : kNextHopRoute},
                       {"NextHop", route.gateway()}}));
  }
  // Without a gateway in the answer, Docker also connects the container to docker_gwbridge.
  return Value::object(
      {{"InterfaceName", Value::object({{"SrcName", link.name()}, {"DstPrefix", "eth"}})},
       {"StaticRoutes", routes},
       {"DisableGatewayService", endpoint.internal()}});
}

}  // namespace shoal::api::libnetwork
