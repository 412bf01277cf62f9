// The options of a bridge network, under Docker's names. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "worker/host/drivers/gateway_options.h"

namespace shoal::worker {

inline constexpr char kHostBindingOption[] = "com.docker.network.bridge.host_binding_ipv4";

struct BridgeOptions {
  std::string bridge_name;  // empty: of the network's id
  bool masquerade = true;
  bool icc = true;            // endpoints of the network reach each other
  bool inhibit_ipv4 = false;  // the bridge gets no IPv4 address
  bool spoof_check = true;    // frames that claim another endpoint's address are dropped
  uint32_t mtu = 1500;        // of the endpoints, in bytes
  std::string ifname_prefix = "eth";
  Ip host_binding;  // where ports are published; 0.0.0.0: on every address, "::" on IPv6's
  GatewayOptions gateway;

  friend bool operator==(const BridgeOptions&, const BridgeOptions&) = default;
};

// The configuration file is strict, and a network is as lenient as in Docker.
enum class UnknownKeys { kRefused, kIgnored };

// kInvalidArgument for a bad value, or for a refused key, naming the nearest; kUnimplemented for
// what Docker honors and Shoal does not.
Result<BridgeOptions> parse_bridge_options(const std::map<std::string, std::string>& options,
                                           UnknownKeys unknown = UnknownKeys::kRefused);
std::vector<std::string_view> bridge_option_names();

}  // namespace shoal::worker
