// Reads the cluster's networks and services from the managers, and checks them. It blocks.
#pragma once

#include <vector>

#include "api/backend/caller.h"
#include "diagnose/verdict/doctor/image_checks.h"
#include "diagnose/verdict/doctor/verdict.h"

namespace shoal::diagnose::doctor {

// Outside a cluster and on a worker, only this host's own networks can be checked. `listing`
// receives the services and tasks, if the managers list them.
std::vector<ObjectCheck> check_objects(api::Caller& caller, bool manager, ServiceListing& listing);

// Compares the images that the hosts have reported for the tasks in `listing`.
void check_task_images(const ServiceListing& listing, Examination& all);

}  // namespace shoal::diagnose::doctor
