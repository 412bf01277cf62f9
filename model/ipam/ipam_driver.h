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

// Returns kInvalidArgument for subnets with the null IPAM driver. Only new networks are checked,
// because stored networks and old raft entries may have such settings.
Status check_ipam_settings(const NetworkSpec& spec);
// Returns a warning for each IPAM option that nothing reads.
std::vector<std::string> ipam_warnings(const NetworkSpec& spec);

}  // namespace shoal::manager
