#include "worker/host/drivers/bridge.h"

#include <algorithm>

#include "base/types/check.h"
#include "model/host_bridge.h"
#include "worker/host/drivers/bridge_options.h"

namespace shoal::worker {
namespace {

constexpr uint32_t kSmallestMtuV6 = 1280;  // RFC 8200, section 5

BridgeOptions options_of(const manager::Network& network) {
  const Result<BridgeOptions> options =
      parse_bridge_options(network.spec.options, UnknownKeys::kIgnored);
  SHOAL_CHECK(options.ok(), "a network is made of a spec that was validated");
  return *options;
}

std::string name_of(const manager::Network& network, const BridgeOptions& options) {
  return options.bridge_name.empty() ? vxlan::bridge_name(network.id) : options.bridge_name;
}

Ip gateway_of(const manager::Subnet& subnet) {
  const std::string_view name = subnet.gateway.is_v4() ? kGatewayAddressV4 : kGatewayAddressV6;
  const auto other = subnet.aux_addresses.find(std::string(name));
  return other == subnet.aux_addresses.end() ? subnet.gateway : other->second;
}

bool has_v6(const manager::Network& network) {
  return std::any_of(network.subnets.begin(), network.subnets.end(),
                     [](const manager::Subnet& subnet) { return subnet.prefix.ip.is_v6(); });
}

Status check_host_bridge(const manager::NetworkSpec& spec, const BridgeOptions& options) {
  if (options.bridge_name.empty()) {
    return invalid_argument("option shoal.host_bridge needs com.docker.network.bridge.name");
  }
  const std::string subject = "bridge " + options.bridge_name + " belongs to the host, ";
  if (spec.internal || spec.swarm_scope || options.gateway != GatewayOptions()) {
    return invalid_argument(subject +
                            "so it supports neither --internal, --scope swarm nor the options for "
                            "gateways: remove them, or choose another bridge name");
  }
  const auto names = [&spec](Family family) {
    return std::ranges::any_of(spec.subnets, [family](const manager::SubnetSpec& each) {
      return each.subnet && !each.subnet->ip.is_unspecified() && each.subnet->ip.family() == family;
    });
  };
  if ((spec.no_ipv4 || names(Family::kV4)) && (!spec.ipv6 || names(Family::kV6)))
    return ok_status();
  return invalid_argument(subject +
                          "and Shoal gives it no address: name its subnet with --subnet and the "
                          "containers' part with --ip-range, or choose another bridge name");
}

}  // namespace

Status BridgeDriver::validate(const manager::NetworkSpec& spec) const {
  const BridgeOptions options =
      SHOAL_TRY(parse_bridge_options(spec.options, UnknownKeys::kIgnored));
  if (spec.ingress) {
    return invalid_argument(
        "an ingress network cannot use driver \"bridge\": use the overlay driver");
  }
  if (manager::uses_host_bridge(spec)) SHOAL_TRY(check_host_bridge(spec, options));
  size_t v4 = 0;
  size_t v6 = 0;
  for (const manager::SubnetSpec& subnet : spec.subnets) {
    ++(subnet.subnet && subnet.subnet->ip.is_v6() ? v6 : v4);
  }
  if (v4 > 1 || v6 > 1) {
    return invalid_argument(
        "a bridge network supports one IPv4 subnet and at most one IPv6 subnet, but " +
        std::to_string(v4) + " IPv4 and " + std::to_string(v6) + " IPv6 subnets were given");
  }
  const bool isolated = options.gateway.mode_v4 == vxlan::GatewayMode::kIsolated ||
                        options.gateway.mode_v6 == vxlan::GatewayMode::kIsolated;
  if (isolated && !spec.internal) {
    return invalid_argument(
        "gateway mode \"isolated\" is for internal networks only: create it with --internal");
  }
  if ((spec.ipv6 || v6 > 0) && options.mtu < kSmallestMtuV6) {
    return invalid_argument("IPv6 needs an MTU of at least " + std::to_string(kSmallestMtuV6) +
                            " bytes, but " + std::to_string(options.mtu) + " was given");
  }
  return ok_status();
}

vxlan::DesiredHostNetwork BridgeDriver::network(const manager::Network& network) const {
  const BridgeOptions options = options_of(network);
  vxlan::DesiredHostNetwork out;
  out.network = network.id;
  out.bridge.name = name_of(network, options);
  out.bridge.kind = vxlan::LinkKind::kBridge;
  if (!manager::uses_host_bridge(network.spec)) {
    out.bridge.alias = vxlan::network_alias(network.id);
    out.bridge.mac = vxlan::bridge_mac(network.id);
    out.bridge.mtu = options.mtu;
    // Any endpoint could pose as a router.
    const bool apart = options.gateway.mode_v6 == vxlan::GatewayMode::kIsolated;
    out.bridge.inet6 = vxlan::Inet6Config{!has_v6(network) || apart, false, true};
  }
  out.rules.bridge = out.bridge.name;
  out.rules.internal = network.spec.internal;
  out.rules.icc = options.icc;
  out.spoof_check = options.spoof_check;
  for (const manager::Subnet& subnet : network.subnets) {
    const vxlan::GatewayMode mode = options.gateway.mode(subnet.gateway.family());
    const bool inhibited = options.inhibit_ipv4 && subnet.gateway.is_v4();
    out.rules.subnets.push_back(subnet.prefix);
    if (!inhibited && mode != vxlan::GatewayMode::kIsolated) {
      out.addresses.push_back({subnet.gateway, subnet.prefix.length});
    }
    const bool translated = options.masquerade && mode != vxlan::GatewayMode::kRouted;
    if (translated && !network.spec.internal) out.rules.masquerade.push_back(subnet.prefix);
  }
  const GatewayOptions& gateway = options.gateway;
  out.rules.mode_v4 = gateway.mode_v4;
  out.rules.mode_v6 = gateway.mode_v6;
  out.rules.trusted = gateway.trusted;
  if (gateway.source_v4) out.rules.sources.push_back(*gateway.source_v4);
  if (gateway.source_v6) out.rules.sources.push_back(*gateway.source_v6);
  return out;
}

vxlan::DesiredEndpoint BridgeDriver::endpoint(const manager::Network& network,
                                              const Placement& placement) const {
  const BridgeOptions options = options_of(network);
  vxlan::DesiredEndpoint out;
  out.id = placement.id;
  out.network = network.id;
  out.ifname = placement.ifname;
  out.ifname_prefix = options.ifname_prefix;
  out.mac = placement.mac;
  if (!manager::uses_host_bridge(network.spec)) out.mtu = options.mtu;
  out.addresses = placement.addresses;
  // A workload may have further MACs behind its own, as on Docker's bridges: the bridge learns.
  out.port = {name_of(network, options), true, true, !options.icc, placement.published};
  out.port.forward_lldp = options.spoof_check;
  // The port only carries frames; the host makes no address of its own on it.
  out.port_inet6 = vxlan::Inet6Config{true, false};
  for (const manager::Subnet& subnet : network.subnets) {
    out.subnets.push_back(subnet.prefix);
    if (!placement.gateway || network.spec.internal) continue;
    const bool has_family =
        std::any_of(placement.addresses.begin(), placement.addresses.end(),
                    [&](const Prefix& own) { return own.ip.family() == subnet.gateway.family(); });
    if (has_family) out.gateways.push_back(gateway_of(subnet));
  }
  return out;
}

Ip BridgeDriver::publishes_at(const manager::Network& network) const {
  return options_of(network).host_binding;
}

bool BridgeDriver::is_routed(const manager::Network& network, Family family) const {
  return options_of(network).gateway.mode(family) == vxlan::GatewayMode::kRouted;
}

bool BridgeDriver::is_open(const manager::Network& network) const {
  return is_routed(network, Family::kV4) || is_routed(network, Family::kV6) ||
         !options_of(network).gateway.trusted.empty();
}

std::vector<std::string> BridgeDriver::explain(const manager::Network& network) const {
  const BridgeOptions options = options_of(network);
  std::vector<std::string> out = {"endpoints are connected to the bridge " +
                                  name_of(network, options) +
                                  (manager::uses_host_bridge(network.spec)
                                       ? ", which belongs to the host"
                                       : " on this host and are isolated from other bridges")};
  if (!options.icc) out.emplace_back("endpoints cannot reach each other");
  if (!options.spoof_check) out.emplace_back("endpoints can use each other's addresses");
  if (network.spec.internal) {
    out.emplace_back(
        "the network is internal: endpoints can reach this host, but no external network");
  } else if (options.masquerade) {
    out.emplace_back("outbound traffic is masqueraded to this host's address");
  } else {
    out.emplace_back("outbound traffic keeps the endpoint's own address (no masquerading)");
  }
  for (const Family family : {Family::kV4, Family::kV6}) {
    const vxlan::GatewayMode mode = options.gateway.mode(family);
    if (mode == vxlan::GatewayMode::kNat) continue;
    out.push_back(std::string(family == Family::kV4 ? "IPv4" : "IPv6") + " gateway mode is " +
                  std::string(to_string(mode)));
  }
  if (options.host_binding != Ip()) {
    out.emplace_back("ports are published on " + options.host_binding.str() +
                     " unless --publish gives an address");
  }
  return out;
}

}  // namespace shoal::worker
