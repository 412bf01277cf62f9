// Gathers the usage and the log tail of the service that is selected on the page.
#pragma once

#include "api/backend/caller.h"
#include "proto/overview.pb.h"

namespace shoal::diagnose {

Result<GetServiceDetailsResponse> get_service_details(const GetServiceDetailsRequest& request,
                                                      api::Caller& caller);

}  // namespace shoal::diagnose
