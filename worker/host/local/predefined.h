// The networks that every host has from the daemon's start on, as with Docker:
//
//     bridge   the default bridge: an address, a way out, and no names
//     host     this host's own namespace
//     none     a namespace with its loopback alone, which is on no other network
//
// They can be neither created nor removed. Pure.
#pragma once

#include <array>
#include <string_view>

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::worker {

inline constexpr std::string_view kDefaultBridge = "bridge";
inline constexpr std::string_view kHostNetwork = "host";
inline constexpr std::string_view kNoNetwork = "none";
inline constexpr std::array<std::string_view, 3> kPredefined = {kDefaultBridge, kHostNetwork,
                                                                kNoNetwork};
// The Linux bridge of the default one.
inline constexpr std::string_view kDefaultBridgeInterface = "shoal0";

bool is_predefined(std::string_view network);
// What each of them is where nothing is configured.
manager::NetworkSpec predefined_spec(std::string_view network);

// kInvalidArgument when a user asks for what is predefined.
Status check_creation(const manager::NetworkSpec& spec);
// kPermissionDenied.
Status check_removal(const manager::NetworkSpec& spec);
// What Docker refuses on the predefined networks, where it would have no effect. kInvalidArgument.
Status check_joining(const manager::NetworkSpec& network, const manager::EndpointSpec& endpoint);

}  // namespace shoal::worker
