// Reads the cluster's networks and services from the managers, and checks them. It blocks.
#pragma once

#include <vector>

#include "api/backend/caller.h"
#include "diagnose/verdict/doctor/verdict.h"

namespace shoal::diagnose::doctor {

// Outside a cluster and on a worker, only this host's own networks can be checked.
std::vector<ObjectCheck> check_objects(api::Caller& caller, bool manager);

}  // namespace shoal::diagnose::doctor
