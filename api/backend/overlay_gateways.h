// OverlayGateways manages the endpoints through which client machines reach overlays (ADR 0040).
// Each is an ordinary endpoint in a network namespace of its own, so virtual IPs and policies apply
// to it. Its owner adds the link to the client: a veth pair or a TUN device.
//
// Thread rule: any thread except the strand. The calls block, and give up when the daemon stops.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/backend/routes.h"
#include "base/runtime/client_names.h"
#include "base/types/overlay_client.h"
#include "containers/network/network_calls.h"

namespace shoal::api {

struct Gateway {
  std::string netns;  // a path
  manager::Endpoint endpoint{};
};

struct GatewayView {
  NetworkId network_id;
  std::string network_name;
  std::vector<Prefix> subnets;  // of the families that the gateway has
  uint32_t mtu = 0;
  uint16_t dns_port = 0;
  OverlayNames names;
  std::vector<UsedPrefix> hidden_nodes;  // the nodes' addresses that lie in `subnets`
};

// Removes the namespaces of all gateways whose paths are not in `kept`. The overlay driver then
// releases their endpoints.
Status remove_gateway_namespaces(const std::string& run_dir, const std::set<std::string>& kept);

class OverlayGateways {
 public:
  OverlayGateways(ExternalContext context, worker::ContainerNetworks networks);

  // Opens the gateway of a VPN. It lasts until close(), or until the daemon starts again.
  Result<Gateway> open(const std::string& network, const std::string& name,
                       rpc::Deadline deadline) const;
  // Fails with kUnavailable while the worker restarts, and with kNotFound if the endpoint is gone.
  Result<GatewayView> describe(const Gateway& gateway) const;
  // Makes the gateway serve kClientLink. Repeat it when the subnets or the DNS port have changed.
  Status route(const Gateway& gateway) const;
  // Removes the endpoint and its namespace, and releases the lease. It needs no manager.
  void close(const Gateway& gateway) const;

  // The remaining methods are for a gateway that outlasts the daemon.
  // Returns a number that no other gateway of this host has.
  uint64_t next_number() const { return next_number_++; }
  std::string netns_of(uint64_t number) const;
  // Creates the namespace if it is missing. `kind` is a value of manager::kClientOption.
  Result<worker::Attached> attach(const std::string& netns, const std::string& network,
                                  const std::string& kind, const std::string& name,
                                  std::optional<worker::LeaseClaim> claim,
                                  rpc::Deadline deadline) const;
  bool is_stopping() const;
  const worker::NetworkCalls& calls() const { return calls_; }

 private:
  Result<GatewayView> read_view(const EndpointId& id) const;

  const ExternalContext context_;
  const worker::NetworkCalls calls_;
  mutable std::atomic<uint64_t> next_number_;
};

}  // namespace shoal::api
