// Rules for the driver options of networks that overlays and local networks share. As in Docker, an
// option that a driver does not know is stored and has no effect. Pure.
#pragma once

#include <algorithm>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/codec/nearest.h"
#include "base/types/result.h"
#include "model/ipam/ipam_driver.h"
#include "model/quote.h"

namespace shoal::manager {

// Returns kUnimplemented for the options that Docker honors with every driver and Shoal does not.
inline Status check_supported_options(const std::map<std::string, std::string>& options) {
  for (const char* key :
       {"com.docker.network.advertise_addr_nmsgs", "com.docker.network.advertise_addr_ms"}) {
    if (!options.contains(key)) continue;
    return unimplemented("option " + std::string(key) + " is not supported: remove it");
  }
  return ok_status();
}

// Returns a warning for each driver option that is not `known`, and for each unused IPAM option.
inline std::vector<std::string> ignored_options(const NetworkSpec& spec,
                                                std::span<const std::string_view> known) {
  std::vector<std::string> out = ipam_warnings(spec);
  for (const auto& [key, value] : spec.options) {
    if (std::ranges::count(known, key) != 0) continue;
    const std::string meant(likely_meant(key, known));
    out.push_back("option " + quote_input(key) + " is ignored, because driver " + spec.driver +
                  " does not have it" +
                  (meant.empty() ? "" : "; the nearest option is \"" + meant + "\""));
  }
  return out;
}

// Returns whether the nodes can create their own instances of a network with this driver.
inline bool can_have_swarm_scope(std::string_view driver) {
  return driver == "bridge" || driver == "ipvlan" || driver == "macvlan";
}

}  // namespace shoal::manager
