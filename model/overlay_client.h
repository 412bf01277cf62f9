// The endpoint through which a client machine reaches an overlay (base/types/overlay_client.h).
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "model/objects.h"

namespace shoal::manager {

// This driver option marks the endpoint. Such an endpoint gets no route out of its overlay.
inline constexpr char kClientOption[] = "shoal.client";
// The option's values.
inline constexpr char kHostClient[] = "host";
inline constexpr char kVpnClient[] = "vpn";

// Returns "" for any other endpoint.
inline std::string client_kind(const EndpointSpec& spec) {
  const auto found = spec.driver_options.find(kClientOption);
  return found == spec.driver_options.end() ? "" : found->second;
}

// Returns the default name of the endpoint, such as "host-h2". It is valid for any `hostname`.
inline std::string client_name(std::string_view kind, std::string_view hostname) {
  constexpr size_t kMaxLabel = 63;
  std::string name = std::string(kind).append("-").append(hostname).substr(0, kMaxLabel);
  const auto is_invalid = [](char c) {
    return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9');
  };
  std::ranges::replace_if(name, is_invalid, '-');
  return name;
}

}  // namespace shoal::manager
