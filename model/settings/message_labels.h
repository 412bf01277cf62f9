// Reads the `shoal.*` labels from a service's message, for callers that have no
// manager::ServiceSpec.
#pragma once

#include "model/settings/service_labels.h"
#include "proto/services.pb.h"

namespace shoal::settings {

// It does not know the spec's modes, so it may return a label that the managers would refuse.
inline manager::ServiceLabels service_labels_of(const services::ServiceSpec& message) {
  manager::ServiceSpec spec;
  spec.labels.insert(message.labels().begin(), message.labels().end());
  for (const services::Port& port : message.ports()) {
    spec.ports.push_back({.published = static_cast<uint16_t>(port.published())});
  }
  return manager::parse_service_labels(spec);
}

}  // namespace shoal::settings
