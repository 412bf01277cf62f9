// Decides how commands change the stored releases of a project. Applying a command depends on these
// functions. Pure.
#pragma once

#include <optional>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager {

// Returns the project whose deployment has created the service, or "".
std::string project_of_service(const ServiceSpec& spec);
// Returns those services, by name.
std::vector<const Service*> services_of_project(const Store& store, const std::string& project);

Result<std::vector<Change>> record_release(const Store& store, const RecordRelease& op,
                                           WallTime now, uint64_t index);
// Returns the removal of the project's releases if `removed` is its last service.
std::optional<Change> end_releases(const Store& store, const Service& removed);
// An operator changes only a service's labels to have the managers forget a leaked secret. Returns
// the project's releases without the replaced versions of secrets if `next` is such a change.
std::optional<Change> forget_replaced_secrets(const Store& store, const ServiceSpec& before,
                                              const ServiceSpec& next, uint64_t index);

}  // namespace shoal::manager
