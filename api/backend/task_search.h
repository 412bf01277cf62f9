// Finds tasks with filters, some of which depend on the task's service.
#pragma once

#include "api/backend/filters.h"
#include "api/backend/routes.h"
#include "proto/control.pb.h"

namespace shoal::api {

// Accepts the keys of task_filter(), and "service", "label" (of the service) and "_up-to-date". The
// response has the details if `list` asks for them.
void search_tasks(rpc::Handler& backend, control::ListTasksRequest list, const Filters& filters,
                  const Reply<control::ListTasksResponse>& reply);

}  // namespace shoal::api
