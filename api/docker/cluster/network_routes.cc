// The routes under /networks.
#include "api/docker/cluster/common.h"
#include "api/docker/cluster/on_manager.h"
#include "api/docker/containers/lookup.h"
#include "api/view/network_view.h"
#include "base/types/error_reason.h"
#include "base/types/strings.h"
#include "model/settings/container_json.h"

namespace shoal::api::docker {
namespace {

// A create waits for the subnet of a removed network until that network's tasks have stopped.
constexpr std::chrono::seconds kNetworkCreateTimeout{120};

bool is_predefined_network(const std::string& name) {
  return name == "bridge" || name == "host" || name == "none";
}

Result<control::InspectNetworkResponse> inspect_reference(Exchange& exchange,
                                                          const std::string& reference) {
  control::InspectNetworkRequest request;
  request.set_network(reference);
  return exchange.call(rpc::kInspectNetwork, request);
}

bool has_swarm_scope(const common::NetworkSpec& spec) {
  return cli::scope_of(spec) == std::string_view("swarm");
}

// Finds the network that the route's {id} names. `scope` may be empty.
Result<control::InspectNetworkResponse> find_network(Exchange& exchange,
                                                     const std::string& scope = "") {
  const std::string& reference = exchange.id();
  const Error missing = not_found("network " + reference + " not found");
  const auto in_scope = [&scope](const common::Network& network) {
    // Services can use the predefined networks, so the client looks for these in the swarm too.
    return scope.empty() || scope == cli::scope_of(network.spec()) ||
           (scope == "swarm" && is_predefined_network(network.spec().name()));
  };
  auto found = inspect_reference(exchange, reference);
  if (!found) {
    const Error& error = found.error();
    if (error.reason == ErrorReason::kAmbiguousPrefix) return invalid_argument(error.message);
    // A host without a cluster, or a locked one, has only its own networks.
    const bool absent = error.code == ErrorClass::kNotFound || error.code == ErrorClass::kConflict;
    return absent ? missing : error;
  }
  if (in_scope(found->network())) return found;
  // A network of this host hides an overlay network of the same name.
  const auto all = SHOAL_TRY(exchange.call(rpc::kListNetworks, {}));
  for (const common::Network& network : all.networks()) {
    if (network.spec().name() != reference || !in_scope(network)) continue;
    return inspect_reference(exchange, network.id());
  }
  return missing;
}

Status list_networks(Exchange& exchange) {
  resources::FindNetworksRequest request;
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  const auto found = SHOAL_TRY(exchange.call(rpc::kFindNetworks, request));
  Value list = Value::array();
  for (const common::Network& network : found.networks()) {
    list.push(cli::docker_network_document(cli::network_as_sent(network)));
  }
  return exchange.respond(200, list);
}

Status inspect_network(Exchange& exchange) {
  const auto network = SHOAL_TRY(find_network(exchange, exchange.query("scope")));
  cli::EndpointContext context;
  context.verbose = exchange.query_bool("verbose");
  if (!network.endpoints().empty()) {
    if (network.network().spec().driver() == "overlay") {
      context.status = SHOAL_TRY(exchange.call(rpc::kStatus, {}));
    }
    // A host without containerd can still have endpoints, which `shoal attach` created.
    if (const auto running = exchange.call(rpc::kListContainers, {})) {
      for (const containers::Container& container : running->containers()) {
        for (const common::Endpoint& endpoint : container.status().endpoints()) {
          context.container_ids[endpoint.id()] = container.id();
        }
      }
    }
  }
  return exchange.respond(200, cli::docker_network_document(cli::network_as_sent(network.network()),
                                                            network.endpoints(), context));
}

void read_network_spec(const JsonInput& body, common::NetworkSpec& spec) {
  spec.set_name(body["Name"].string());
  const std::string driver = body["Driver"].string();
  spec.set_driver(driver.empty() ? "bridge" : driver);
  // Names are always unique, as they are in Docker since API 1.44.
  (void)body["CheckDuplicate"].boolean();
  spec.set_internal(body["Internal"].boolean());
  spec.set_attachable(body["Attachable"].boolean());
  spec.set_ingress(body["Ingress"].boolean());
  spec.set_ipv6(body["EnableIPv6"].boolean());
  spec.set_no_ipv4(body["EnableIPv4"].present() && !body["EnableIPv4"].boolean());
  spec.set_config_only(body["ConfigOnly"].boolean());
  spec.set_config_from(body["ConfigFrom"]["Network"].string());
  read_string_map(body["Options"], *spec.mutable_options());
  // The field overrides the option, which Docker then does not show either.
  if (body["EnableIPv4"].boolean()) spec.mutable_options()->erase("com.docker.network.enable_ipv4");
  read_string_map(body["Labels"], *spec.mutable_labels());
  const JsonInput ipam = body["IPAM"];
  if (const std::string name = ipam["Driver"].string(); name != "default") {
    spec.set_ipam_driver(name);
  }
  read_string_map(ipam["Options"], *spec.mutable_ipam_options());
  for (const JsonInput& config : ipam["Config"].items()) {
    if (!config.has_value()) continue;
    common::Subnet& subnet = *spec.add_subnets();
    subnet.set_subnet(config["Subnet"].string());
    subnet.set_ip_range(config["IPRange"].string());
    subnet.set_gateway(config["Gateway"].string());
    read_string_map(config["AuxiliaryAddresses"], *subnet.mutable_aux_addresses());
  }
}

Error network_name_in_use(const std::string& name) {
  return already_exists("network with name " + name + " already exists");
}

// Compose takes every 409 for a name that is in use, so other refusals must have another status.
Error network_create_error(Exchange& exchange, const common::NetworkSpec& spec,
                           const Error& error) {
  if (error.reason == ErrorReason::kNameInUse && error.subject == spec.name()) {
    return network_name_in_use(spec.name());
  }
  if (error.reason == ErrorReason::kUnknownDriver) return not_found(error.message);
  if (error.code == ErrorClass::kUnimplemented) return invalid_argument(error.message);
  if (spec.driver() == "host" || spec.driver() == "null") return permission_denied(error.message);
  if (error.code != ErrorClass::kConflict && error.code != ErrorClass::kAlreadyExists) return error;
  if (!has_swarm_scope(spec)) return permission_denied(error.message);
  const Status manager = require_manager(exchange);
  return manager ? invalid_argument(error.message) : manager.error();
}

Status create_network(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  resources::CreateScopedNetworkRequest request;
  common::NetworkSpec& spec = *request.mutable_create()->mutable_spec();
  read_network_spec(body, spec);
  // Older clients always send the field.
  spec.set_no_ipv6(exchange.api_version() >= 46 && body["EnableIPv6"].present() && !spec.ipv6());
  const std::string scope = body["Scope"].string();
  spec.set_swarm_scope(scope == "swarm" && spec.driver() != "overlay");
  if (!spec.config_only() || scope != "local") request.set_scope(scope);
  SHOAL_TRY(body.status());
  if (is_predefined_network(spec.name()) || spec.name() == "default") {
    return permission_denied("operation is not permitted on predefined " + spec.name() +
                             " network");
  }
  // The managers do not know this host's own networks, which would hide the new one.
  if (has_swarm_scope(spec)) {
    const auto other = inspect_reference(exchange, spec.name());
    if (other && other->network().spec().name() == spec.name()) {
      return network_name_in_use(spec.name());
    }
  }
  const auto created = exchange.call(rpc::kCreateScopedNetwork, request,
                                     std::chrono::system_clock::now() + kNetworkCreateTimeout);
  if (!created) return network_create_error(exchange, spec, created.error());
  std::vector<std::string> warnings(created->warnings().begin(), created->warnings().end());
  settings::warn_of_unread(body, warnings);
  return exchange.respond(
      201, Value::object({{"Id", created->network().id()}, {"Warning", join(warnings, "; ")}}));
}

Status remove_network(Exchange& exchange) {
  const common::Network network = SHOAL_TRY(find_network(exchange)).network();
  const std::string& name = network.spec().name();
  if (is_predefined_network(name)) {
    return permission_denied(name + " is a pre-defined network and cannot be removed");
  }
  control::RemoveNetworkRequest request;
  request.set_network(network.id());
  const auto removed = exchange.call(rpc::kRemoveNetwork, request);
  if (removed) return exchange.respond(204);
  const Error& error = removed.error();
  if (error.code != ErrorClass::kConflict) return error;
  if (has_swarm_scope(network.spec())) {
    SHOAL_TRY(require_manager(exchange));
    return invalid_argument(error.message);
  }
  if (network.spec().config_only()) return permission_denied(error.message);
  return permission_denied("error while removing network: network " + name + " id " + network.id() +
                           " has active endpoints: " + error.message);
}

// Docker replaces the settings of a container that is not running.
Status connect_again(Exchange& exchange, const containers::Container& container,
                     const control::AttachRequest& request) {
  if (request.spec().ByteSizeLong() == 0) return exchange.respond(200);
  control::DetachRequest detach;
  detach.set_network(request.network());
  detach.set_endpoint(container.spec().name());
  SHOAL_TRY(exchange.call(rpc::kDetach, detach));
  SHOAL_TRY(exchange.call(rpc::kAttach, request));
  return exchange.respond(200);
}

Status connect_container(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  control::AttachRequest request;
  const std::string reference = body["Container"].string();
  settings::read_endpoint(body["EndpointConfig"], *request.mutable_spec());
  SHOAL_TRY(body.status());
  const containers::Container container = SHOAL_TRY(find_container(exchange, reference));
  if (!container.spec().network_mode().empty()) {
    return invalid_argument(
        "container sharing network namespace with another container or host cannot be connected "
        "to any other network");
  }
  // The container's record keeps this text, and lists the network under it until it has started.
  const common::NetworkSpec network = SHOAL_TRY(find_network(exchange)).network().spec();
  request.set_network(network.name());
  request.set_netns("endpoint:" + container.spec().name());
  auto attached = exchange.call(rpc::kAttach, request);
  // Two networks have that name, but the client may have sent an ID.
  if (!attached && attached.error().reason == ErrorReason::kAmbiguousPrefix) {
    request.set_network(exchange.id());
    attached = exchange.call(rpc::kAttach, request);
  }
  if (attached) return exchange.respond(200);
  if (attached.error().reason != ErrorReason::kAlreadyConnected) return attached.error();
  if (container.status().pid() == 0) return connect_again(exchange, container, request);
  // Clients match these two texts.
  if (has_swarm_scope(network)) {
    return conflict(container.spec().name() + " is already attached to network " + network.name());
  }
  return permission_denied("endpoint with name " + container.spec().name() +
                           " already exists in network " + request.network());
}

// With Force, the network may be gone, and the name may be that of an endpoint without a container.
Status disconnect_container(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  control::DetachRequest request;
  const std::string reference = body["Container"].string();
  request.set_force(body["Force"].boolean());
  SHOAL_TRY(body.status());
  const auto container = find_container(exchange, reference);
  if (!container && !request.force()) return container.error();
  const auto network = find_network(exchange);
  if (!network && !request.force()) return network.error();
  request.set_network(network ? network->network().id() : exchange.id());
  request.set_endpoint(container ? container->spec().name() : reference);
  const auto detached = exchange.call(rpc::kDetach, request);
  if (detached) return exchange.respond(200);
  if (!network) return network.error();
  if (detached.error().code != ErrorClass::kNotFound) return detached.error();
  if (!container) return container.error();
  return internal_error("container " + container->id() + " is not connected to network " +
                        network->network().spec().name());
}

Status prune_networks(Exchange& exchange) {
  resources::PruneRequest request;
  SHOAL_TRY(read_prune_filters(exchange, {"label", "label!", "until"}, request));
  Value names = Value::array();
  SHOAL_TRY(exchange.stream(rpc::kPruneNetworks, request, [&](const resources::Pruned& pruned) {
    names.push(pruned.name());
    return ok_status();
  }));
  Value report = Value::object({{"NetworksDeleted", std::move(names)}});
  if (!exchange.notices().empty()) report.set("Warning", exchange.notices().front());
  return exchange.respond(200, report);
}

}  // namespace

void add_network_routes(Router& router) {
  // The backend's lists fail while this manager is locked.
  router.add("GET", "/networks", on_manager(list_networks));
  router.add("GET", "/networks/", on_manager(list_networks));
  router.add("GET", "/networks/{id}", inspect_network);
  router.add("POST", "/networks/create", create_network);
  router.add("POST", "/networks/prune", on_manager(prune_networks));
  router.add("POST", "/networks/{id}/connect", connect_container);
  router.add("POST", "/networks/{id}/disconnect", disconnect_container);
  router.add("DELETE", "/networks/{id}", remove_network);
}

}  // namespace shoal::api::docker
