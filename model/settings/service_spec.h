// Translates between the stored spec of a service, Docker's JSON and flags.
//
// A spec consists of two messages: a ServiceSpec, with the rows of service_table.h, and the
// ContainerSpec that its task holds as bytes, with the rows of container_table.h.
#pragma once

#include <string>

#include "model/settings/setting.h"
#include "proto/containers.pb.h"
#include "proto/services.pb.h"

namespace shoal::settings {

struct TranslatedSpec {
  services::ServiceSpec spec;  // without task.container
  containers::ContainerSpec container;
  Warnings warnings;
  Status status = ok_status();  // The other members hold what could be read despite an error.
};

// `spec` is normalized (spec_schema.h). Only TaskTemplate.Networks is read. Each Target is the ID
// of an overlay network, or the name of a predefined one. Specs that differ only in omitted
// defaults have the same translation.
TranslatedSpec translate_spec(const Value& spec);

// Returns the JSON of every row, including empty values. `container` is that of spec.task.
Value complete_spec_value(const services::ServiceSpec& spec,
                          const containers::ContainerSpec& container);

// Changes only the settings that `flags` names. The networks to remove are given by their IDs.
// `container` stands for spec.task.container, which is neither read nor changed.
Status apply_service_flags(const TypedFlags& flags, services::ServiceSpec& spec,
                           containers::ContainerSpec& container, Warnings& warnings);

// Returns the task's container, which has no image and no overlay networks.
Result<containers::ContainerSpec> container_of(const services::TaskSpec& task);

// The managers compare containers as bytes, so the entries of maps must have a fixed order.
std::string deterministic_bytes(const Message& message);

}  // namespace shoal::settings
