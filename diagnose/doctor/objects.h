// Reads the cluster's networks and services from the managers, and checks them. It blocks.
#pragma once

#include <vector>

#include "api/backend/caller.h"
#include "diagnose/verdict/doctor/verdict.h"

namespace shoal::api::doctor {

// Outside a cluster and on a worker, only this host's own networks can be checked.
std::vector<ObjectCheck> check_objects(Caller& caller, bool manager);

}  // namespace shoal::api::doctor
