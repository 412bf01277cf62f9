// The routes under /nodes.
#include "api/docker/cluster/common.h"
#include "api/docker/cluster/on_manager.h"
#include "api/docker/cluster/swarm_input.h"
#include "api/view/node_view.h"
#include "base/types/strings.h"

namespace shoal::api::docker {
namespace {

// The root CA changes rarely, so this manager's own copy is recent enough.
Result<control::InspectClusterResponse> local_cluster_view(Exchange& exchange) {
  control::InspectClusterRequest request;
  request.set_local(true);
  return exchange.call(rpc::kInspectCluster, request);
}

Result<common::Node> find_node(Exchange& exchange) {
  control::InspectNodeRequest request;
  request.set_node(exchange.id());
  const auto found = exchange.call(rpc::kInspectNode, request);
  if (found) return found->node();
  if (found.error().code != ErrorClass::kNotFound) return found.error();
  return not_found("node " + exchange.id() + " not found");
}

Status list_nodes(Exchange& exchange) {
  resources::FindNodesRequest request;
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  const auto found = SHOAL_TRY(exchange.call(rpc::kFindNodes, request));
  const auto cluster = SHOAL_TRY(local_cluster_view(exchange));
  Value list = Value::array();
  for (const common::Node& node : found.nodes())
    list.push(cli::docker_node_document(node, cluster));
  return exchange.respond(200, list);
}

Status inspect_node(Exchange& exchange) {
  const common::Node node = SHOAL_TRY(find_node(exchange));
  const auto cluster = SHOAL_TRY(local_cluster_view(exchange));
  return exchange.respond(200, cli::docker_node_document(node, cluster));
}

Status update_node(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  control::UpdateNodeRequest request;
  common::NodeSpec& spec = *request.mutable_spec();
  spec.set_name(body["Name"].string());
  read_string_map(body["Labels"], *spec.mutable_labels());
  const std::string role = to_lowercase(body["Role"].string());
  if (role != "manager" && role != "worker") body["Role"].reject("expected manager or worker");
  spec.set_role(role == "manager" ? common::ROLE_MANAGER : common::ROLE_WORKER);
  // The spec is replaced whole, so a missing value must not make a drained node active.
  if (!body["Availability"].has_value()) body["Availability"].reject("a value is required");
  spec.set_availability(read_availability(body["Availability"]));
  SHOAL_TRY(body.status());
  request.set_version(SHOAL_TRY(version_in_query(exchange, "node")));

  const common::Node node = SHOAL_TRY(find_node(exchange));
  if (!has_spec_of(node, request.version())) return out_of_sequence("node");
  if (spec.name() != node.spec().name()) request.add_fields("name");
  // A request with a role waits for the node.
  if (spec.role() != node.spec().role()) request.add_fields("role");
  for (const char* field : {"availability", "labels"}) request.add_fields(field);
  request.set_node(node.id());
  SHOAL_TRY(repeat_if_overtaken([&]() -> Status {
    SHOAL_TRY(exchange.call(rpc::kUpdateNode, request));
    return ok_status();
  }));
  return exchange.respond(200);
}

Status remove_node(Exchange& exchange) {
  control::RemoveNodeRequest request;
  SHOAL_TRY(find_node(exchange));
  request.set_node(exchange.id());  // A lookup passes over a down node that has this hostname too.
  request.set_force(exchange.query_bool("force"));
  SHOAL_TRY(exchange.call(rpc::kRemoveNode, request));
  return exchange.respond(200);
}

}  // namespace

void add_node_routes(Router& router) {
  router.add("GET", "/nodes", swarm_handler(list_nodes));
  router.add("GET", "/nodes/{id}", swarm_handler(inspect_node));
  router.add("POST", "/nodes/{id}/update", swarm_handler(update_node));
  router.add("DELETE", "/nodes/{id}", swarm_handler(remove_node));
}

}  // namespace shoal::api::docker
