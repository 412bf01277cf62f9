// Compares a service's spec with the volumes that its tasks have really mounted.
#pragma once

#include "cli/migrate/plan/translation.h"

namespace shoal::cli::migrate {

// Docker ignores a mount's driver and options if the volume exists, whereas Shoal rejects the task.
// This gives each mount in `spec` the definition of the existing volume. It adds a refusal if no
// single spec would give all tasks their present files.
void follow_real_mounts(const Service& service, const Situation& situation, Value& spec,
                        Remarks& remarks);

}  // namespace shoal::cli::migrate
