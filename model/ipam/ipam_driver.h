// The IPAM drivers of a network: Shoal's own ("default"), the null driver, which allocates nothing,
// and plugins. Pure.
#pragma once

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::manager {

inline bool has_default_ipam(const NetworkSpec& spec) {
  return spec.ipam_driver.empty() || spec.ipam_driver == "default";
}
inline bool has_null_ipam(const NetworkSpec& spec) { return spec.ipam_driver == "null"; }
inline bool has_ipam_plugin(const NetworkSpec& spec) {
  return !has_default_ipam(spec) && !has_null_ipam(spec);
}

// Returns kInvalidArgument for a setting that a built-in IPAM driver would ignore. Only new
// networks are checked, because stored networks and old raft entries may have such settings.
Status check_ipam_settings(const NetworkSpec& spec);

}  // namespace shoal::manager
