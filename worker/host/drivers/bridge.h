// BridgeDriver: a Linux bridge in the host's namespace, its gateway for a way out, no traffic to or
// from other bridges.
#pragma once

#include "worker/host/drivers/driver.h"

namespace shoal::worker {

// An auxiliary address of these names is the endpoints' way out in place of the bridge, as with
// Docker.
inline constexpr std::string_view kGatewayAddressV4 = "DefaultGatewayIPv4";
inline constexpr std::string_view kGatewayAddressV6 = "DefaultGatewayIPv6";

class BridgeDriver final : public Driver {
 public:
  // The kernel's BR_MAX_PORTS is 1024, of which it gives out 1023.
  static constexpr size_t kMostPorts = 1023;

  std::string_view name() const override { return "bridge"; }
  size_t most_endpoints() const override { return kMostPorts; }
  Status validate(const manager::NetworkSpec& spec) const override;
  vxlan::DesiredHostNetwork network(const manager::Network& network) const override;
  vxlan::DesiredEndpoint endpoint(const manager::Network& network,
                                  const Placement& placement) const override;
  Ip publishes_at(const manager::Network& network) const override;
  bool is_routed(const manager::Network& network, Family family) const override;
  bool is_open(const manager::Network& network) const override;
  bool leads_out(const manager::Network& network) const override { return !network.spec.internal; }
  std::vector<std::string> explain(const manager::Network& network) const override;
};

}  // namespace shoal::worker
