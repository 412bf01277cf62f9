// Turns a remedy for a service of a deployed project into a change of its Compose file.
#pragma once

#include "proto/findings.h"
#include "proto/services.pb.h"

namespace shoal::diagnose::workloads {

// `service` is the finding's first one. Nothing changes unless `shoal deploy` has created it.
void advise_project(const services::Service& service, Finding& finding);

}  // namespace shoal::diagnose::workloads
