// A container's Config and HostConfig as the Docker API returns them. A client may send both back
// to create an equal container.
#pragma once

#include <string>

#include "api/docker/json_input.h"
#include "api/view/container_settings.h"
#include "proto/containers.pb.h"

namespace shoal::api::docker {

Value container_config_document(const containers::Container& container);
Value host_config_document(const containers::ContainerSpec& spec);
std::string network_mode_text(const containers::ContainerSpec& spec);

// Returns the object `base` with `members` added or replaced.
Value with_members(const Value& base, Value::Object members);

// Go writes an empty slice that was never filled as null.
template <typename List>
Value list_or_null(const List& list) {
  return list.empty() ? Value() : cli::list_value(list);
}

}  // namespace shoal::api::docker
