// One Compose project may run on several hosts of an overlay. Compose then generates the same
// names, such as shop-web-1, on each host, so such a name need be unique only on its host.
//
// The container's host describes it in driver options of its overlay endpoints, which every release
// stores and passes on. Managers read them in apply, so these functions must keep their results.
#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "model/objects.h"

namespace shoal::manager {

// With "true", a container with writable storage may run on several hosts too.
inline constexpr char kMultiHostLabel[] = "shoal.multi-host";
// Its value is PROJECT/SERVICE.
inline constexpr char kComposeServiceOption[] = "shoal.compose.service";
// It is present if the container has writable storage and lacks the label.
inline constexpr char kSingleHostOption[] = "shoal.compose.single-host";

// Returns what precedes the container's number. Compose's --compatibility uses underscores.
inline std::array<std::string, 2> generated_name_prefixes(std::string_view service) {
  const auto with = [service](char separator) {
    std::string prefix(service);
    std::ranges::replace(prefix, '/', separator);
    return prefix + separator;
  };
  return {with('-'), with('_')};
}

inline bool is_generated_name(std::string_view name, std::string_view service) {
  return std::ranges::any_of(generated_name_prefixes(service), [name](const std::string& prefix) {
    return name.size() > prefix.size() && name.starts_with(prefix) &&
           name.find_first_not_of("0123456789", prefix.size()) == std::string_view::npos;
  });
}

// Returns PROJECT/SERVICE if Compose generated the endpoint's name, and else "". A container that
// a user has named or renamed therefore has none.
inline std::string_view compose_service_of(const EndpointSpec& spec) {
  if (spec.driver_options.empty()) return {};
  const auto option = spec.driver_options.find(kComposeServiceOption);
  if (option == spec.driver_options.end() || !is_generated_name(spec.name, option->second)) {
    return {};
  }
  return option->second;
}

inline bool has_per_host_name(const EndpointSpec& spec) {
  return !compose_service_of(spec).empty() && !spec.driver_options.contains(kSingleHostOption);
}

// Returns whether both belong to one service that may run on several hosts.
inline bool are_compose_replicas(const EndpointSpec& one, const EndpointSpec& other) {
  return has_per_host_name(one) && has_per_host_name(other) &&
         compose_service_of(one) == compose_service_of(other);
}

}  // namespace shoal::manager
