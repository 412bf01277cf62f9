// What a network's spec becomes before it is proposed: defaults filled, features that are not there
// refused, host routes reduced to what matters.
#pragma once

#include <span>
#include <vector>

#include "base/types/result.h"
#include "model/ipam/subnet_plan.h"
#include "model/objects.h"

namespace shoal::manager::control {

// Host routes that one command carries, after those inside others are dropped: 4096 of 20 bytes fit
// well into a raft entry, and no site has as many disjoint ones inside its overlays' pools.
inline constexpr size_t kMaxAvoid = 4096;

// kInvalidArgument (a driver or an option's value), kUnimplemented (an option). An overlay that
// comes out has the option `encrypted` only if it is to be encrypted; `encrypt_by_default` is the
// cluster's.
Result<NetworkSpec> normalise(NetworkSpec spec, bool encrypt_by_default = false);
// Returns a warning for each option of an overlay that has no effect.
std::vector<std::string> overlay_warnings(const NetworkSpec& spec);

// Of the routes those that overlap a pool, each once, without default routes and without those
// inside others, sorted. kResourceExhausted beyond kMaxAvoid.
Result<std::vector<Prefix>> routes_to_avoid(std::span<const HostRoute> routes,
                                            std::span<const Prefix> pools);

}  // namespace shoal::manager::control
