// The routes that combine the answers of many nodes into a diagnosis. They only make calls, so they
// know no more than any other client of the backend.
#pragma once

#include "api/backend/blocking_routes.h"

namespace shoal::diagnose {

void add_doctor_route(api::BlockingRoutes& routes);
void add_why_route(api::BlockingRoutes& routes);
void add_flows_route(api::BlockingRoutes& routes);
void add_overview_route(api::BlockingRoutes& routes, std::string (*own_hostname)());

}  // namespace shoal::diagnose
