// What the routing of calls must know about those of secrets and configs.
#pragma once

#include "manager/api/cluster_call.h"
#include "manager/store/store.h"

namespace shoal::manager {

// Whether the call changes a file's data, or creates a templated file, while a manager is too old
// for that. The manager that receives such a call refuses it, because an older leader would not
// give the right reason, or would ignore the template driver.
bool is_premature_file_update(const Store& store, const ClusterCall& call);

}  // namespace shoal::manager
