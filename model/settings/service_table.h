// The table of the settings of a service. The settings of its tasks' containers are the rows of
// container_table.h that have a service path or a service flag. service_spec.h applies both tables.
#pragma once

#include <span>

#include "model/settings/setting.h"

namespace shoal::services {
class ServiceSpec;
}  // namespace shoal::services

namespace shoal::settings {

// The fields are those of services::ServiceSpec.
std::span<const Setting> service_rows();
const Table& service_table();

// Returns a replicated service with all defaults. The values are Docker's.
const services::ServiceSpec& default_service_spec();

// Fills in the update, rollback and restart sections that `spec` omits. A section that is present
// is taken as it is, because proto3 cannot tell an omitted number from an explicit zero.
//
// The leader calls this before it proposes a command. Raft entries and stored specs are therefore
// complete, and never depend on the defaults of the version that reads them.
void apply_service_defaults(services::ServiceSpec& spec);

}  // namespace shoal::settings
