// Lists and inspects services.
#include <algorithm>
#include <map>

#include "api/docker/services/handlers.h"
#include "api/docker/services/network_directory.h"
#include "api/view/service_view.h"
#include "api/view/spec_form.h"
#include "model/settings/spec_schema.h"

namespace shoal::api::docker::swarm_services {
namespace {

using EndpointList = google::protobuf::RepeatedPtrField<common::Endpoint>;

Result<Value> spec_document(const services::ServiceSpec& spec, NetworkDirectory& networks) {
  Value out = restore_spec(spec);
  Value* const task = member_of(&out, "TaskTemplate");
  SHOAL_TRY(networks.show_targets(member_of(task, "Networks")));
  if (has_top_level_networks(spec) && member_of(task, "Networks") != nullptr) {
    put_member(&out, "Networks", take_member(task, "Networks"));
  }
  return out;
}

// `spec` is the document of the service's spec.
Value endpoint_document(const services::Service& service, const Value& spec,
                        const EndpointList& vips) {
  const Value* const wanted = spec.find("EndpointSpec");
  Value out = Value::object({{"Spec", wanted == nullptr ? Value::object({}) : *wanted}});
  // The allocated ports are in the order of the spec's.
  if (const Value* const ports = wanted == nullptr ? nullptr : wanted->find("Ports")) {
    Value::Array allocated = *ports->as_array();
    for (size_t i = 0; i < allocated.size() && std::cmp_less(i, service.ports_size()); ++i) {
      const uint32_t published = service.ports(static_cast<int>(i)).published();
      if (published != 0) put_member(&allocated[i], "PublishedPort", published);
    }
    out.set("Ports", std::move(allocated));
  }
  Value::Array addresses;
  for (const common::Endpoint& vip : vips) {
    for (const std::string& address : vip.addresses()) {
      addresses.push_back(Value::object({{"NetworkID", vip.network_id()}, {"Addr", address}}));
    }
  }
  if (!addresses.empty()) out.set("VirtualIPs", std::move(addresses));
  return out;
}

Result<Value> service_document(const services::Service& service, const EndpointList& vips,
                               NetworkDirectory& networks) {
  Value spec = SHOAL_TRY(spec_document(service.spec(), networks));
  Value endpoint = endpoint_document(service, spec, vips);
  Value out = Value::object({{"ID", service.id()},
                             {"Version", Value::object({{"Index", service.spec_version()}})},
                             {"CreatedAt", to_rfc3339({service.created_at()})},
                             {"UpdatedAt", to_rfc3339({service.updated_at()})}});
  out.set("Spec", std::move(spec));
  if (service.has_previous()) {
    Value previous = SHOAL_TRY(spec_document(service.previous(), networks));
    out.set("PreviousSpec", std::move(previous));
  }
  out.set("Endpoint", std::move(endpoint));
  if (service.update().state() != services::UpdateStatus::NONE) {
    out.set("UpdateStatus", cli::update_status_value(service.update()));
  }
  if (is_job(service.spec())) {
    out.set("JobStatus", Value::object({{"JobIteration", job_iteration(service.revision())},
                                        {"LastExecution", to_rfc3339({service.updated_at()})}}));
  }
  return out;
}

// For a job, DesiredTasks counts the tasks that may run at the same time.
Value service_status(const control::ServiceState& state) {
  const services::ServiceSpec& spec = state.service().spec();
  const uint32_t completed = is_job(spec) ? state.completed() : 0;
  uint32_t desired = state.wanted();
  if (spec.mode() == services::GLOBAL_JOB) desired -= std::min(desired, completed);
  if (spec.most_concurrent() != 0) desired = spec.most_concurrent();
  return Value::object({{"RunningTasks", state.running()},
                        {"DesiredTasks", desired},
                        {"CompletedTasks", completed}});
}

// A 0.1.0 leader lists services without their virtual IPs.
Status add_missing_vips(Exchange& exchange, control::ListServicesResponse& list) {
  std::map<std::string, control::ServiceState*> by_id;
  for (control::ServiceState& state : *list.mutable_services()) {
    by_id.emplace(state.service().id(), &state);
  }
  const control::ListEndpointsResponse all = SHOAL_TRY(exchange.call(rpc::kListEndpoints, {}));
  for (const common::Endpoint& endpoint : all.endpoints()) {
    const auto found = by_id.find(endpoint.service_id());
    if (found != by_id.end() && endpoint.task_id().empty()) *found->second->add_vips() = endpoint;
  }
  return ok_status();
}

}  // namespace

std::vector<std::string> take_filters(FilterList& filters, std::string_view key) {
  std::vector<std::string> values;
  FilterList others;
  for (resources::Filter& filter : filters) {
    if (filter.key() == key) {
      values.push_back(filter.value());
    } else {
      others.Add(std::move(filter));
    }
  }
  filters.Swap(&others);
  return values;
}

bool take_runtime_filters(FilterList& filters) {
  const std::vector<std::string> runtimes = take_filters(filters, "runtime");
  return runtimes.empty() || std::ranges::count(runtimes, "container") != 0;
}

Result<control::InspectServiceResponse> find_service(Exchange& exchange) {
  control::InspectServiceRequest request;
  request.set_service(exchange.id());
  auto found = exchange.call(rpc::kInspectService, std::move(request));
  if (found || found.error().code != ErrorClass::kNotFound) return found;
  return not_found("service " + exchange.id().substr(0, 128) + " not found");
}

Status list_services(Exchange& exchange) {
  resources::FindServicesRequest request;
  request.mutable_list()->set_details(true);
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  const bool containers = take_runtime_filters(*request.mutable_filters());
  control::ListServicesResponse list =
      SHOAL_TRY(exchange.call(rpc::kFindServices, std::move(request)));
  if (!containers) list.clear_services();
  if (!list.details()) SHOAL_TRY(add_missing_vips(exchange, list));
  const bool with_status = exchange.query_bool("status");
  NetworkDirectory networks(exchange);
  // The text of a document needs far less memory than its tree.
  std::string body = "[";
  for (const control::ServiceState& state : list.services()) {
    Value document = SHOAL_TRY(service_document(state.service(), state.vips(), networks));
    if (with_status) document.set("ServiceStatus", service_status(state));
    body.append(body.size() > 1 ? "," : "").append(document.json());
  }
  return exchange.respond(200, "application/json", body.append("]\n"));
}

Status inspect_service(Exchange& exchange) {
  const control::InspectServiceResponse found = SHOAL_TRY(find_service(exchange));
  NetworkDirectory networks(exchange);
  Value document = SHOAL_TRY(service_document(found.service().service(), found.vips(), networks));
  if (exchange.query_bool("insertDefaults")) insert_spec_defaults(*member_of(&document, "Spec"));
  return exchange.respond(200, document);
}

}  // namespace shoal::api::docker::swarm_services
