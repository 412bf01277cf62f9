// The default bridge as the configuration file has it. Pure.
//
//     bip, bip6                  the bridge's own address, with its subnet's length
//     fixed-cidr(-v6)            where endpoints' addresses come from; without bip the subnet
//     default-gateway(-v6)       the endpoints' way out, when that is not the bridge
//     mtu, icc, ip, ip-masq      as the options of a bridge network
#pragma once

#include <optional>

#include "model/objects.h"
#include "node/config/config.h"

namespace shoal::node {

// Null: bridge = "none". kInvalidArgument for keys that do not go together.
Result<std::optional<manager::NetworkSpec>> default_bridge_of(const Config& config);

// Returns this host's default binding address: that of default-network-opts, or else `ip`, or else
// 0.0.0.0.
Ip default_binding_of(const Config& config);

}  // namespace shoal::node
