// Adapts an update to where a service's data is. Pure.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "manager/store/store.h"
#include "model/container_summary.h"

namespace shoal::manager::control {

// Takes two serialized container specs, and returns the first with the data of the second.
using WithDataOf = std::function<std::string(const std::string&, const std::string&)>;

// Returns `target` with the service's present nodes, and for a Compose project also with its
// present volumes and binds. Returns nothing if the rollback leaves the data alone as it is.
std::optional<ServiceSpec> rollback_with_data(const Store& store, const Service& service,
                                              const ServiceSpec& target,
                                              const SummarizeContainer& summarize,
                                              const WithDataOf& with_data_of);

// A project's service would go on waiting after shoal.release if its deployment has pinned it. This
// pins `next` to a node that can run it.
void repin_released(const Store& store, const Service& before, const SummarizeContainer& summarize,
                    ServiceSpec& next);

}  // namespace shoal::manager::control
