// Refuses a service whose published ports the cluster cannot carry (model/port_limits.h). Pure.
#pragma once

#include "base/types/result.h"
#include "manager/store/store.h"

namespace shoal::manager::control {

// `before` is the service that `spec` updates, or null. A limit that the service already exceeds
// only refuses more ports, so that an operator can always shrink or change the service.
Status check_port_totals(const Store& store, const ServiceSpec& spec, const Service* before);

}  // namespace shoal::manager::control
