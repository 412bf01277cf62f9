#include "node/config/default_bridge.h"

#include "model/ipam/subnet_plan.h"
#include "worker/host/drivers/bridge.h"
#include "worker/host/drivers/bridge_options.h"
#include "worker/host/local/predefined.h"

namespace shoal::node {
namespace {

// One family's keys, with their names for messages.
struct SubnetKeys {
  const char* bip_name;
  const char* range_name;
  const char* gateway_name;
  const std::optional<Prefix>& bip;
  const std::optional<Prefix>& range;
  const std::optional<Ip>& gateway;
  std::string_view aux_name;  // how bridge networks are told of another gateway
};

Result<std::optional<manager::SubnetSpec>> subnet_of(const SubnetKeys& keys) {
  if (!keys.bip && !keys.range) {
    if (!keys.gateway) return std::optional<manager::SubnetSpec>();
    return invalid_argument(std::string(keys.gateway_name) + " needs " + keys.bip_name + " or " +
                            keys.range_name + ", because the gateway must be in that subnet");
  }
  manager::SubnetSpec out;
  out.subnet = (keys.bip ? *keys.bip : *keys.range).network();
  if (keys.bip) {
    if (keys.bip->ip == out.subnet->ip) {
      return invalid_argument(
          std::string(keys.bip_name) + ": " + keys.bip->str() +
          " is a network address: specify the bridge's own address in that subnet");
    }
    out.gateway = keys.bip->ip;
    out.ip_range = keys.range;
  }
  if (keys.gateway && keys.gateway != out.gateway) {
    out.aux_addresses.emplace(keys.aux_name, *keys.gateway);
  }
  return std::optional(std::move(out));
}

std::string text(bool value) { return value ? "true" : "false"; }

}  // namespace

Result<std::optional<manager::NetworkSpec>> default_bridge_of(const Config& config) {
  manager::NetworkSpec out = worker::predefined_spec(worker::kDefaultBridge);
  const auto v4 =
      SHOAL_TRY(subnet_of({"bip", "fixed-cidr", "default-gateway", config.bip, config.fixed_cidr,
                           config.default_gateway, worker::kGatewayAddressV4}));
  const auto v6 = SHOAL_TRY(
      subnet_of({"bip6", "fixed-cidr-v6", "default-gateway-v6", config.bip6, config.fixed_cidr_v6,
                 config.default_gateway_v6, worker::kGatewayAddressV6}));
  out.ipv6 = config.ipv6.value_or(false);
  if (v6 && !out.ipv6) {
    return invalid_argument(
        "bip6 and fixed-cidr-v6 require ipv6 = true: add that option, or remove them");
  }
  if (v4) out.subnets.push_back(*v4);
  if (v6) out.subnets.push_back(*v6);
  if (const Status possible = manager::check_subnet_specs(out); !possible) {
    return possible.error().wrap("invalid options for the default bridge");
  }
  for (const Prefix& other : config.gwbridge_subnets.value_or(std::vector<Prefix>())) {
    for (const manager::SubnetSpec& own : out.subnets) {
      if (!own.subnet->overlaps(other)) continue;
      return invalid_argument("gwbridge-subnets: " + other.str() + " overlaps " +
                              own.subnet->str() + " of the default bridge");
    }
  }
  const auto set = [&out](const char* option, std::string value) {
    out.options["com.docker.network." + std::string(option)] = std::move(value);
  };
  if (config.mtu) set("driver.mtu", std::to_string(*config.mtu));
  if (config.icc) set("bridge.enable_icc", text(*config.icc));
  if (config.ip_masq) set("bridge.enable_ip_masquerade", text(*config.ip_masq));
  if (config.ip && !config.bridge) set("bridge.host_binding_ipv4", config.ip->str());
  SHOAL_TRY(worker::BridgeDriver().validate(out));
  if (!config.bridge) return std::optional(std::move(out));
  if (out != worker::predefined_spec(worker::kDefaultBridge)) {
    return invalid_argument(
        "bridge = \"none\" disables the default bridge: remove the other options for the default "
        "bridge");
  }
  return std::optional<manager::NetworkSpec>();
}

Ip default_binding_of(const Config& config) {
  if (config.default_network_opts && config.default_network_opts->contains("bridge")) {
    const auto parsed = worker::parse_bridge_options(config.default_network_opts->at("bridge"));
    if (parsed && !parsed->host_binding.is_unspecified()) return parsed->host_binding;
  }
  return config.ip && !config.ip->is_unspecified() ? *config.ip : Ip();
}

}  // namespace shoal::node
