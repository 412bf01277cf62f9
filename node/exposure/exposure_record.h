// What a node stores about an exposed network, and what follows from the state of its lease.
#pragma once

#include <cstdint>
#include <string>

#include "containers/network/lease_claim.h"
#include "proto/resources.pb.h"

namespace shoal::node {

std::string encode_exposure(resources::ExposedNetwork record);
// The error is kDataLoss for a damaged file, and kUnimplemented for that of a later release.
Result<resources::ExposedNetwork> decode_exposure(const std::string& file, const std::string& path);
Result<worker::StoredLease> lease_of_exposure(const resources::ExposedNetwork& record);

enum class ExposureStep : uint8_t {
  kConnect,  // The gateway is on the network, so the host can use it.
  kPark,     // The gateway's namespace is gone, as after a reboot.
  kAttach,
  kWait,
  kEnd,  // An operator has disconnected the gateway.
};
ExposureStep next_exposure_step(const worker::LeaseReport& report, bool has_netns);

}  // namespace shoal::node
