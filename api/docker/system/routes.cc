#include "api/docker/system/routes.h"

#include "api/http/text.h"
#include "api/view/swarm_view.h"
#include "api/view/system_view.h"
#include "base/runtime/log.h"

namespace shoal::api::docker {
namespace {

constexpr char kNoManagedPlugins[] =
    "Shoal does not support managed plugins: run a network or volume plugin as a host service "
    "with a socket in /run/docker/plugins";
constexpr char kNoCheckpoints[] =
    "Shoal does not support checkpoints: use `docker pause` to suspend a container, and keep its "
    "state in a volume";

std::string swarm_header(const control::StatusResponse& status) {
  if (status.membership() != control::StatusResponse::ACTIVE) return cli::membership_text(status);
  return status.has_raft() ? "active/manager" : "active/worker";
}

Status ping(Exchange& exchange) {
  // Without the header, clients ask /info when they need to know.
  const auto deadline = std::chrono::system_clock::now() + std::chrono::seconds(1);
  if (const auto status = exchange.call(rpc::kStatus, {}, deadline)) {
    exchange.set_header("Swarm", swarm_header(*status));
  }
  // Clients that can choose then use POST /build, and not BuildKit.
  exchange.set_header("Builder-Version", "1");
  exchange.set_header("Cache-Control", "no-cache, no-store, must-revalidate");
  exchange.set_header("Pragma", "no-cache");
  return exchange.respond(200, "text/plain; charset=utf-8", "OK");
}

Status describe_version(Exchange& exchange) {
  return exchange.respond(200, cli::engine_version_document());
}

Status describe_engine(Exchange& exchange) {
  const auto system = SHOAL_TRY(exchange.call(rpc::kDescribeSystem, {}));
  Value cluster;
  if (system.status().has_raft()) {
    // `docker info` must work without a quorum, and while the node leaves or is demoted.
    control::InspectClusterRequest request;
    request.set_local(true);
    const auto inspected = exchange.call(rpc::kInspectCluster, request);
    if (inspected) cluster = cli::cluster_info_document(*inspected);
  }
  const bool debug = log::enabled(log::Level::kDebug);
  return exchange.respond(
      200, cli::engine_info_document(system, cluster, exchange.api_version(), debug));
}

Status list_plugins(Exchange& exchange) {
  google::protobuf::RepeatedPtrField<resources::Filter> filters;
  SHOAL_TRY(exchange.filters(filters));
  for (const resources::Filter& filter : filters) {
    if (filter.key() == "enabled" || filter.key() == "capability") continue;
    return invalid_argument("invalid filter '" + excerpt(filter.key()) + "'");
  }
  return exchange.respond(200, Value::array());
}

Status inspect_plugin(Exchange& exchange) {
  return not_found("plugin \"" + excerpt(exchange.id()) + "\" not found");
}

Handler not_offered(const char* message) {
  return [message](Exchange&) -> Status { return unimplemented(message); };
}

}  // namespace

void add_system_routes(Router& router) {
  router.add("GET", "/_ping", ping);
  router.add("HEAD", "/_ping", ping);
  router.add("GET", "/version", describe_version);
  router.add("GET", "/info", describe_engine);

  router.add("GET", "/plugins", list_plugins);
  router.add("GET", "/plugins/{name...}/json", inspect_plugin);
  router.add("GET", "/plugins/privileges", not_offered(kNoManagedPlugins));
  router.add("POST", "/plugins/pull", not_offered(kNoManagedPlugins));
  router.add("POST", "/plugins/create", not_offered(kNoManagedPlugins));
  router.add("POST", "/plugins/{name...}/enable", not_offered(kNoManagedPlugins));
  router.add("POST", "/plugins/{name...}/disable", not_offered(kNoManagedPlugins));
  router.add("POST", "/plugins/{name...}/push", not_offered(kNoManagedPlugins));
  router.add("POST", "/plugins/{name...}/upgrade", not_offered(kNoManagedPlugins));
  router.add("POST", "/plugins/{name...}/set", not_offered(kNoManagedPlugins));
  router.add("DELETE", "/plugins/{name...}", not_offered(kNoManagedPlugins));

  router.add("GET", "/containers/{id}/checkpoints", not_offered(kNoCheckpoints));
  router.add("POST", "/containers/{id}/checkpoints", not_offered(kNoCheckpoints));
  router.add("DELETE", "/containers/{id}/checkpoints/{checkpoint}", not_offered(kNoCheckpoints));
}

}  // namespace shoal::api::docker
