// The anonymous volumes of a sole replica belong to its slot, and outlast its tasks. Pure.
//
// Only a node knows the volumes of an image, so a task's status names its anonymous volumes. The
// slot's record keeps those names, and the leader sends them with each later task of the slot.
#pragma once

#include <string>
#include <string_view>

#include "model/services.h"

namespace shoal::manager {

// Returns true for a replicated service with at most one replica that has not opted out.
bool keeps_anonymous_volumes(const ServiceSpec& spec);

// RecordedHome::volumes has such a volume under this prefix and its target in the container. No
// name of a volume contains a colon.
inline constexpr std::string_view kAnonymousKeyPrefix = "anonymous:";
inline std::string anonymous_key(const std::string& target) {
  return std::string(kAnonymousKeyPrefix) + target;
}
inline bool is_anonymous_key(std::string_view key) { return key.starts_with(kAnonymousKeyPrefix); }

// Returns a name for a volume or a secret that stands for `path`. Different paths have different
// names. Stored objects have these names, so the results must never change.
std::string name_for_path(const std::string& prefix, const std::string& path);

}  // namespace shoal::manager
