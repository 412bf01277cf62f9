// What may be written in the spec of a service, without knowing any other object. As rules.h.
#pragma once

#include "base/types/result.h"
#include "model/services.h"

namespace shoal::manager {

// Each is an object in the memory of every manager.
inline constexpr uint32_t kMostReplicas = 100'000;
inline constexpr size_t kMostConstraints = 64;  // each is asked of every node
// Of delays and the like: beyond it sums of times have no room.
inline constexpr Duration kLongestDelay = std::chrono::hours(24 * 366);

// "8080/tcp": how refusals name a published port.
std::string text_of(const ServicePort& port);

// kInvalidArgument with the rule in it.
Status check_service_spec(const ServiceSpec& spec);

}  // namespace shoal::manager
