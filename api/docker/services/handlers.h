// The handlers of the routes of services and tasks, and the lookups that they share.
#pragma once

#include <string>
#include <vector>

#include "api/docker/exchange.h"
#include "api/docker/services/document_cache.h"
#include "proto/resources.pb.h"

namespace shoal::api::docker::swarm_services {

using FilterList = google::protobuf::RepeatedPtrField<resources::Filter>;

// service_reads.cc
Status list_services(Exchange& exchange, DocumentCache& cache);
Status inspect_service(Exchange& exchange);
// Returns the service that the route's {id} names.
Result<control::InspectServiceResponse> find_service(Exchange& exchange);
// Removes the filters with this key, and returns their values.
std::vector<std::string> take_filters(FilterList& filters, std::string_view key);
// Removes the "runtime" filters. Returns false if they exclude containers, the only runtime.
bool take_runtime_filters(FilterList& filters);

// service_writes.cc
Status create_service(Exchange& exchange);
Status update_service(Exchange& exchange);
Status remove_service(Exchange& exchange);

// task_reads.cc
Status list_tasks(Exchange& exchange);
Status inspect_task(Exchange& exchange);
// Returns a list with the one task that the route's {id} names.
Result<control::ListTasksResponse> find_task(Exchange& exchange);

// logs.cc
Status service_logs(Exchange& exchange);
Status task_logs(Exchange& exchange);

}  // namespace shoal::api::docker::swarm_services
