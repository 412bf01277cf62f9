// Reads the bodies of swarm init, join and update. Mistakes are recorded with JsonInput::reject().
#pragma once

#include <optional>
#include <string>

#include "api/docker/json_input.h"
#include "proto/control.pb.h"

namespace shoal::api::docker {

// What a swarm's Spec asks for. A missing or zero value leaves the setting as it is.
struct SwarmSpec {
  common::ClusterSettings settings;
  bool has_labels = false;
  uint32_t heartbeat_ms = 0;
  uint64_t cert_expiry_seconds = 0;
  std::optional<bool> autolock;

  // Returns `current` with the settings that the Spec has.
  common::ClusterSettings applied_to(common::ClusterSettings current) const;
};
SwarmSpec read_swarm_spec(const JsonInput& in);

// Reads "active", "pause" or "drain" in any case. An empty value is "active".
common::Availability read_availability(const JsonInput& in);

struct NodeAddressFlags {
  std::string advertise;
  std::string listen;
};
// Docker advertises the listen address and port by default, whereas Shoal listens on the advertised
// port by default. Returns Shoal's flags for Docker's.
NodeAddressFlags translate_addresses(const std::string& advertise, const std::string& listen);

}  // namespace shoal::api::docker
