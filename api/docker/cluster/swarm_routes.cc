// The routes under /swarm.
#include <google/protobuf/util/message_differencer.h>

#include "api/docker/cluster/common.h"
#include "api/docker/cluster/on_manager.h"
#include "api/docker/cluster/swarm_input.h"
#include "api/view/swarm_view.h"
#include "base/runtime/log.h"
#include "base/types/error_reason.h"

namespace shoal::api::docker {
namespace {

constexpr uint32_t kDefaultSubnetSize = 24;

Error already_in_swarm() {
  return unavailable(
      "This node is already part of a swarm. Run \"docker swarm leave\" before you create or join "
      "another one.");
}

bool is_in_swarm(const control::StatusResponse& status) {
  return status.membership() != control::StatusResponse::INACTIVE;
}

bool is_same(const common::ClusterSettings& one, const common::ClusterSettings& other) {
  return google::protobuf::util::MessageDifferencer::Equals(one, other);
}

template <typename Request>
void read_node_settings(const JsonInput& body, Request& out) {
  const NodeAddressFlags flags =
      translate_addresses(body["AdvertiseAddr"].string(), body["ListenAddr"].string());
  out.set_advertise_addr(flags.advertise);
  out.set_listen_addr(flags.listen);
  out.set_data_path_addr(body["DataPathAddr"].string());
  out.set_availability(read_availability(body["Availability"]));
}

Status store_initial_settings(Exchange& exchange, const SwarmSpec& spec) {
  if (is_same(spec.settings, {})) return ok_status();
  control::UpdateSettingsRequest request;
  *request.mutable_settings() =
      spec.applied_to(SHOAL_TRY(exchange.call(rpc::kInspectCluster, {})).settings());
  SHOAL_TRY(exchange.call(rpc::kUpdateSettings, request));
  return ok_status();
}

// Docker's clients expect the ingress network right after init, and remove it to replace it. If it
// cannot be created now, the first service that publishes a port tries again.
void create_ingress_network(Exchange& exchange) {
  control::CreateNetworkRequest request;
  request.mutable_spec()->set_name("ingress");
  request.mutable_spec()->set_driver("overlay");
  request.mutable_spec()->set_ingress(true);
  request.mutable_spec()->set_ipv6(true);  // Published ports answer on IPv6 addresses too.
  if (const auto created = exchange.call(rpc::kCreateNetwork, request); !created) {
    log::warn("docker", "cannot create the ingress network error={}", created.error().message);
  }
}

Status init_swarm(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  const SwarmSpec spec = read_swarm_spec(body["Spec"]);
  control::InitRequest request;
  read_node_settings(body, request);
  request.set_data_path_port(body["DataPathPort"].uint32());
  for (const std::string& pool : body["DefaultAddrPool"].strings()) {
    request.add_default_addr_pools(pool);
  }
  if (const uint32_t size = body["SubnetSize"].uint32(); size != kDefaultSubnetSize) {
    request.set_default_addr_pool_mask_length(size);
  }
  request.set_autolock(body["AutoLockManagers"].boolean() || spec.autolock.value_or(false));
  request.set_dispatcher_heartbeat_ms(spec.heartbeat_ms);
  request.set_cert_expiry_seconds(spec.cert_expiry_seconds);
  const bool force = body["ForceNewCluster"].boolean();
  SHOAL_TRY(body.status());

  const bool is_new = !is_in_swarm(SHOAL_TRY(exchange.call(rpc::kStatus, {})));
  if (!is_new && !force) return already_in_swarm();
  request.set_force_new_cluster(!is_new);
  const auto created = exchange.call(rpc::kInit, request, rpc::kNoDeadline);
  if (!created && !is_new) SHOAL_TRY(require_manager(exchange));
  if (!created) return created.error();
  if (Status stored = store_initial_settings(exchange, spec); !stored) {
    // An init that fails must not leave a swarm with other settings than were asked for.
    control::LeaveRequest leave;
    leave.set_force(true);
    if (is_new && stored.error().code == ErrorClass::kInvalidArgument) {
      SHOAL_TRY(exchange.call(rpc::kLeave, leave, rpc::kNoDeadline));
    }
    return stored;
  }
  if (is_new) create_ingress_network(exchange);
  return exchange.respond(200, Value(created->node_id()));
}

Status join_swarm(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  control::JoinRequest request;
  read_node_settings(body, request);
  request.set_token(body["JoinToken"].string());
  for (const std::string& remote : body["RemoteAddrs"].strings()) request.add_remotes(remote);
  SHOAL_TRY(body.status());
  const bool member = is_in_swarm(SHOAL_TRY(exchange.call(rpc::kStatus, {})));
  const auto joined = exchange.call(rpc::kJoin, request, rpc::kNoDeadline);
  if (joined) return exchange.respond(200);
  const ErrorClass code = joined.error().code;
  if (member && code == ErrorClass::kConflict) return already_in_swarm();
  const bool refused =
      code == ErrorClass::kUnauthenticated || code == ErrorClass::kPermissionDenied;
  return refused ? invalid_argument(joined.error().message) : joined.error();
}

Status leave_swarm(Exchange& exchange) {
  const control::StatusResponse status = SHOAL_TRY(exchange.call(rpc::kStatus, {}));
  if (!is_in_swarm(status)) return unavailable("This node is not part of a swarm");
  control::LeaveRequest request;
  request.set_force(exchange.query_bool("force"));
  if (status.has_raft() && !request.force()) {
    return unavailable(
        "You are attempting to leave the swarm on a node that is participating as a manager. "
        "Demote it first with \"docker node demote\", or use `--force`, which may cost the swarm "
        "its quorum, and erases all its state if this is the last manager.");
  }
  const auto left = exchange.call(rpc::kLeave, request, rpc::kNoDeadline);
  if (left) return exchange.respond(200);
  const bool refused = left.error().code == ErrorClass::kConflict;
  return refused ? unavailable(left.error().message) : left.error();
}

Status inspect_swarm(Exchange& exchange) {
  const auto cluster = SHOAL_TRY(exchange.call(rpc::kInspectCluster, {}));
  return exchange.respond(200, cli::docker_swarm_document(cluster));
}

// This call also makes a concurrent update from the same version fail.
Status update_swarm_settings(Exchange& exchange, const control::InspectClusterResponse& cluster,
                             const SwarmSpec& spec) {
  control::UpdateSettingsRequest request;
  request.set_version(cluster.version());
  *request.mutable_settings() = spec.applied_to(cluster.settings());
  if (spec.heartbeat_ms != cluster.dispatcher_heartbeat_ms()) {
    request.set_dispatcher_heartbeat_ms(spec.heartbeat_ms);
  }
  if (spec.cert_expiry_seconds != cluster.ca().cert_expiry_seconds()) {
    request.set_cert_expiry_seconds(spec.cert_expiry_seconds);
  }
  SHOAL_TRY(exchange.call(rpc::kUpdateSettings, request));
  return ok_status();
}

Status update_swarm_keys(Exchange& exchange, bool was_locked, bool autolock) {
  if (autolock != was_locked) {
    control::UpdateClusterRequest request;
    request.add_fields("autolock");
    request.set_autolock(autolock);
    SHOAL_TRY(exchange.call(rpc::kUpdateCluster, request));
  } else if (autolock && exchange.query_bool("rotateManagerUnlockKey")) {
    control::GetUnlockKeyRequest request;
    request.set_rotate(true);
    SHOAL_TRY(exchange.call(rpc::kGetUnlockKey, request));
  }
  for (const auto& [flag, role] : {std::pair("rotateWorkerToken", common::ROLE_WORKER),
                                   std::pair("rotateManagerToken", common::ROLE_MANAGER)}) {
    if (!exchange.query_bool(flag)) continue;
    control::GetJoinTokenRequest request;
    request.set_role(role);
    request.set_rotate(true);
    SHOAL_TRY(exchange.call(rpc::kGetJoinToken, request));
  }
  return ok_status();
}

Status update_swarm(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  const SwarmSpec spec = read_swarm_spec(body);
  SHOAL_TRY(body.status());
  const uint64_t version = SHOAL_TRY(version_in_query(exchange, "swarm"));
  const auto cluster = SHOAL_TRY(exchange.call(rpc::kInspectCluster, {}));
  if (!has_spec_of(cluster, version)) return out_of_sequence("swarm");
  SHOAL_TRY(repeat_if_overtaken([&] { return update_swarm_settings(exchange, cluster, spec); }));
  SHOAL_TRY(
      update_swarm_keys(exchange, cluster.autolock(), spec.autolock.value_or(cluster.autolock())));
  const uint64_t rotation = spec.settings.force_rotate();
  if (rotation != 0 && rotation != cluster.settings().force_rotate()) {
    SHOAL_TRY(exchange.call(rpc::kRotateCa, {}));
  }
  return exchange.respond(200);
}

Status show_unlock_key(Exchange& exchange) {
  const auto key = SHOAL_TRY(exchange.call(rpc::kGetUnlockKey, {}));
  return exchange.respond(200, Value::object({{"UnlockKey", key.unlock_key()}}));
}

Status unlock_swarm(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  control::UnlockRequest request;
  request.set_unlock_key(body["UnlockKey"].string());
  SHOAL_TRY(body.status());
  const auto unlocked = exchange.call(rpc::kUnlock, request, rpc::kNoDeadline);
  if (unlocked) return exchange.respond(200);
  const Error& error = unlocked.error();
  if (error.code == ErrorClass::kConflict) return conflict("swarm is not locked");
  if (error.reason != ErrorReason::kWrongUnlockKey) return error;
  return unauthenticated("swarm could not be unlocked: invalid key provided: " + error.message);
}

}  // namespace

void add_swarm_routes(Router& router) {
  router.add("GET", "/swarm", swarm_handler(inspect_swarm));
  router.add("GET", "/swarm/unlockkey", swarm_handler(show_unlock_key));
  router.add("POST", "/swarm/init", init_swarm);
  router.add("POST", "/swarm/join", join_swarm);
  router.add("POST", "/swarm/leave", leave_swarm);
  router.add("POST", "/swarm/update", swarm_handler(update_swarm));
  router.add("POST", "/swarm/unlock", on_manager(unlock_swarm));
}

}  // namespace shoal::api::docker
