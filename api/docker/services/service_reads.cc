// Lists and inspects services.
#include <algorithm>
#include <set>

#include "api/docker/services/handlers.h"
#include "api/docker/services/network_directory.h"
#include "api/view/service_documents.h"
#include "model/settings/service_spec.h"
#include "model/settings/spec_schema.h"

namespace shoal::api::docker::swarm_services {
namespace {

Result<Value> service_document(const control::ServiceState& state, const cli::VirtualIps& vips,
                               NetworkDirectory& networks) {
  Value out = cli::docker_service(state.service(), cli::docker_vips(state, vips));
  for (const char* path :
       {"Spec", "Spec.TaskTemplate", "PreviousSpec", "PreviousSpec.TaskTemplate"}) {
    if (Value* const owner = settings::value_at(out, path))
      SHOAL_TRY(networks.show_targets(*owner));
  }
  return out;
}

// The text of a document needs far less memory than its tree.
Status append_service(const control::ServiceState& state, bool with_status,
                      NetworkDirectory& networks, DocumentCache& cache, std::string& body) {
  const std::string& id = state.service().id();
  std::string source = settings::deterministic_bytes(state);
  if (!cache.append_to(body, id, source)) {
    const size_t shown = networks.shown_targets();
    std::string text = SHOAL_TRY(service_document(state, state.vips(), networks)).json();
    body += text;
    // The ID of a predefined network is not in `source`, and changes if the network is recreated.
    if (networks.shown_targets() == shown) cache.store(id, std::move(source), std::move(text));
  }
  if (!with_status) return ok_status();
  body.back() = ',';  // It was the document's closing brace.
  body.append(R"("ServiceStatus":)").append(cli::docker_service_status(state).json()).append("}");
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

Status list_services(Exchange& exchange, DocumentCache& cache) {
  resources::FindServicesRequest request;
  request.mutable_list()->set_details(true);
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  const bool is_complete = request.filters().empty();
  const bool containers = take_runtime_filters(*request.mutable_filters());
  control::ListServicesResponse list =
      SHOAL_TRY(exchange.call(rpc::kFindServices, std::move(request)));
  if (!containers) list.clear_services();
  const bool with_status = exchange.query_bool("status");
  NetworkDirectory networks(exchange);
  std::string body = "[";
  std::set<std::string> ids;
  for (const control::ServiceState& state : list.services()) {
    if (body.size() > 1) body += ',';
    SHOAL_TRY(append_service(state, with_status, networks, cache, body));
    ids.insert(state.service().id());
  }
  cache.end_listing(ids, is_complete);
  return exchange.respond(200, "application/json", body.append("]\n"));
}

Status inspect_service(Exchange& exchange) {
  const control::InspectServiceResponse found = SHOAL_TRY(find_service(exchange));
  NetworkDirectory networks(exchange);
  Value document = SHOAL_TRY(service_document(found.service(), found.vips(), networks));
  if (exchange.query_bool("insertDefaults")) {
    settings::insert_spec_defaults(*settings::member_of(&document, "Spec"));
  }
  return exchange.respond(200, document);
}

}  // namespace shoal::api::docker::swarm_services
