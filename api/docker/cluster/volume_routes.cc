// The routes under /volumes.
#include "api/docker/cluster/common.h"
#include "api/docker/cluster/on_manager.h"
#include "api/view/volume_view.h"

namespace shoal::api::docker {
namespace {

// A name that is not valid names no volume either.
Error volume_error(const Error& error, const std::string& name) {
  const bool missing =
      error.code == ErrorClass::kNotFound || error.code == ErrorClass::kInvalidArgument;
  return missing ? not_found("get " + name + ": no such volume") : error;
}

Status list_volumes(Exchange& exchange) {
  resources::FindVolumesRequest request;
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  request.mutable_list()->set_with_plugins(true);
  const auto found = SHOAL_TRY(exchange.call(rpc::kFindVolumes, request));
  Value warnings;
  for (const std::string& warning : found.warnings()) warnings.push(warning);
  Value list = Value::array();
  for (const containers::Volume& volume : found.volumes()) {
    list.push(cli::docker_volume_document(volume));
  }
  return exchange.respond(
      200, Value::object({{"Volumes", std::move(list)}, {"Warnings", std::move(warnings)}}));
}

Status inspect_volume(Exchange& exchange) {
  containers::ListVolumesRequest request;
  request.set_name(exchange.id());
  request.set_with_plugins(true);
  const auto found = exchange.call(rpc::kListVolumes, request);
  if (!found) return volume_error(found.error(), exchange.id());
  return exchange.respond(200, cli::docker_volume_document(found->volumes(0)));
}

Status create_volume(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  containers::CreateVolumeRequest request;
  request.set_name(body["Name"].string());
  request.set_anonymous(request.name().empty());
  read_string_map(body["Labels"], *request.mutable_labels());
  read_string_map(body["DriverOpts"], *request.mutable_options());
  request.set_driver(body["Driver"].string());
  if (body["ClusterVolumeSpec"].has_value()) {
    body["ClusterVolumeSpec"].reject(
        "cluster volumes are not supported; use a volume plugin that runs on the hosts, or a local "
        "volume that mounts NFS or CIFS");
  }
  SHOAL_TRY(body.status());
  const auto created = SHOAL_TRY(exchange.call(rpc::kCreateVolume, request, rpc::kNoDeadline));
  return exchange.respond(201, cli::docker_volume_document(created.volume()));
}

Status update_volume(Exchange& exchange) {
  if (!require_manager(exchange)) {
    return unavailable("volume update only valid for cluster volumes, but swarm is unavailable");
  }
  return not_found("volume " + exchange.id() +
                   " not found: only cluster volumes can be updated, and they are not supported");
}

Status remove_volume(Exchange& exchange) {
  containers::RemoveVolumeRequest request;
  request.set_name(exchange.id());
  request.set_with_plugins(true);
  request.set_force(exchange.query_bool("force"));
  const auto removed = exchange.call(rpc::kRemoveVolume, request, rpc::kNoDeadline);
  if (removed) return exchange.respond(204);
  const Error error = volume_error(removed.error(), exchange.id());
  if (error.code != ErrorClass::kNotFound || !exchange.query_bool("force")) return error;
  return exchange.respond(204);
}

Status prune_volumes(Exchange& exchange) {
  resources::PruneRequest request;
  request.set_keep_named(true);
  SHOAL_TRY(read_prune_filters(exchange, {"all", "label", "label!"}, request));
  Value names = Value::array();
  uint64_t bytes = 0;
  SHOAL_TRY(exchange.stream(rpc::kPruneVolumes, request, [&](const resources::Pruned& pruned) {
    names.push(pruned.name());
    bytes += pruned.bytes();
    return ok_status();
  }));
  Value report = Value::object({{"VolumesDeleted", std::move(names)}, {"SpaceReclaimed", bytes}});
  if (!exchange.notices().empty()) report.set("Warning", exchange.notices().front());
  return exchange.respond(200, report);
}

}  // namespace

void add_volume_routes(Router& router) {
  router.add("GET", "/volumes", list_volumes);
  router.add("GET", "/volumes/{id}", inspect_volume);
  router.add("POST", "/volumes/create", create_volume);
  router.add("POST", "/volumes/prune", prune_volumes);
  router.add("PUT", "/volumes/{id}", update_volume);
  router.add("DELETE", "/volumes/{id}", remove_volume);
}

}  // namespace shoal::api::docker
