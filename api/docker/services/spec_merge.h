// Builds the spec to store from the spec that a client sent.
//
// An update is a three-way merge. A field that the client sent back as it read it keeps its stored
// value. Settings that Docker's JSON cannot express, such as client affinity, therefore survive,
// and an update that changes nothing in the task template replaces no task.
#pragma once

#include "model/settings/service_spec.h"

namespace shoal::api::docker {

services::ServiceSpec spec_to_create(settings::TranslatedSpec sent);
Result<services::ServiceSpec> spec_to_update(const services::ServiceSpec& stored,
                                             settings::TranslatedSpec sent);

}  // namespace shoal::api::docker
