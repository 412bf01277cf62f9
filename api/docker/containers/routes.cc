#include "api/docker/containers/routes.h"

#include <chrono>
#include <string>
#include <vector>

#include "api/docker/containers/compose_guard.h"
#include "api/docker/containers/lookup.h"
#include "api/docker/containers/version_rules.h"
#include "api/view/container_documents.h"
#include "api/view/container_view.h"
#include "base/codec/option_text.h"
#include "base/types/error_reason.h"
#include "model/settings/container_json.h"
#include "proto/resources.pb.h"

namespace shoal::api::docker {
namespace {

constexpr uint32_t kMaxStartBodyBytes = 7;  // As in Docker, "{}" and "null" are accepted.

bool is_active(const containers::Container& container) {
  return container.status().state() == containers::ContainerStatus::RUNNING ||
         container.status().state() == containers::ContainerStatus::RESTARTING;
}

Error create_error(Exchange& exchange, const Error& error, const std::string& name) {
  if (error.reason == ErrorReason::kNoSuchImage)
    return not_found("No such image: " + error.subject);
  // A 404 makes the client pull the image, which helps only if its platform is wrong.
  if (error.code == ErrorClass::kNotFound && error.reason != ErrorReason::kWrongPlatform) {
    return invalid_argument(error.message);
  }
  if (error.code != ErrorClass::kAlreadyExists) return error;
  const Result<containers::Container> holder = find_container(exchange, name);
  if (!holder) return error;
  return already_exists("Conflict. The container name \"/" + name +
                        "\" is already in use by container \"" + holder->id() +
                        "\". Remove or rename that container, or choose another name.");
}

Status post_container_create(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  std::vector<std::string> warnings;
  std::string name = exchange.query("name");
  if (name.starts_with('/')) name.erase(0, 1);
  containers::CreateRequest request;
  containers::ContainerSpec& spec = *request.mutable_spec();
  spec = SHOAL_TRY(settings::read_container(body, warnings));
  SHOAL_TRY(apply_create_rules(exchange.api_version(), body, spec, warnings));
  spec.set_name(name);
  spec.set_platform(exchange.query("platform"));
  // With the entrypoint [] and no command, the image's command runs on its own.
  if (spec.no_entrypoint() && body["Entrypoint"].strings().empty() && spec.command().empty()) {
    resources::DescribeImageRequest describe;
    describe.set_image(spec.image());
    const auto image = exchange.call(rpc::kDescribeImage, std::move(describe));
    if (!image) return create_error(exchange, image.error(), name);
    *spec.mutable_command() = image->command();
  }
  // As in Docker, the reference survives a rename of the other container.
  if (constexpr std::string_view kShared = "container:"; spec.network_mode().starts_with(kShared)) {
    const auto other = find_container(exchange, spec.network_mode().substr(kShared.size()));
    if (other) spec.set_network_mode(std::string(kShared) + other->id());
  }
  // Filling a volume from the image may take long.
  const auto created = exchange.call(rpc::kCreateContainer, std::move(request), rpc::kNoDeadline);
  if (!created) return create_error(exchange, created.error(), name);
  if (!created->platform_warning().empty()) warnings.push_back(created->platform_warning());
  warnings.insert(warnings.end(), created->warnings().begin(), created->warnings().end());
  return exchange.respond(201, Value::object({{"Id", created->container().id()},
                                              {"Warnings", cli::list_value(warnings)}}));
}

Status get_container_list(Exchange& exchange) {
  const int64_t limit = SHOAL_TRY(exchange.query_int("limit", 0));
  resources::FindContainersRequest request;
  request.mutable_list()->set_all(exchange.query_bool("all") || limit > 0);
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  SHOAL_TRY(check_compose_list(exchange, request));
  containers::ListResponse found =
      SHOAL_TRY(exchange.call(rpc::kFindContainers, std::move(request)));
  auto& all = *found.mutable_containers();
  if (limit > 0 && limit < all.size()) all.erase(all.begin() + static_cast<int>(limit), all.end());
  containers::MeasureResponse measured;
  if (exchange.query_bool("size")) {
    containers::MeasureRequest measure;
    for (const containers::Container& container : all) measure.add_ids(container.id());
    measured =
        SHOAL_TRY(exchange.call(rpc::kMeasureContainers, std::move(measure), rpc::kNoDeadline));
  }
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  const WallTime now{std::chrono::duration_cast<Duration>(since_1970).count()};
  // Each entry becomes text immediately, because a Value takes many times the memory of its JSON.
  std::string text = "[";
  for (const containers::Container& container : all) {
    Value entry = cli::container_summary(container, now);
    adapt_summary(exchange.api_version(), container, entry);
    const auto size = measured.sizes().find(container.id());
    if (size != measured.sizes().end()) cli::add_container_size(size->second, entry);
    text.append(text.size() > 1 ? "," : "").append(entry.json());
  }
  return exchange.respond(200, "application/json", text.append("]\n"));
}

Status get_container_details(Exchange& exchange) {
  containers::InspectRequest request;
  request.set_container(exchange.id().substr(exchange.id().starts_with('/') ? 1 : 0));
  const auto found = exchange.call(rpc::kInspectContainer, std::move(request));
  if (!found) return container_error(found.error(), exchange.id());
  Value document = cli::container_details(*found);
  adapt_details(exchange.api_version(), found->container(), document);
  if (exchange.query_bool("size")) {
    containers::MeasureRequest measure;
    measure.add_ids(found->container().id());
    const containers::MeasureResponse measured =
        SHOAL_TRY(exchange.call(rpc::kMeasureContainers, std::move(measure), rpc::kNoDeadline));
    for (const auto& size : measured.sizes()) cli::add_container_size(size.second, document);
  }
  return exchange.respond(200, document);
}

// Returns the first of these networks that does not exist, or an empty string.
std::string missing_network(Exchange& exchange,
                            const google::protobuf::RepeatedPtrField<containers::Attachment>& all) {
  for (const containers::Attachment& attachment : all) {
    control::InspectNetworkRequest request;
    request.set_network(attachment.network());
    if (!exchange.call(rpc::kInspectNetwork, std::move(request))) return attachment.network();
  }
  return "";
}

// Answers a start or restart that failed. The docker client derives its exit code from the words.
Status fail_start(Exchange& exchange, const containers::Container& container, const Error& error) {
  if (error.reason == ErrorReason::kPortInUse) {
    return exchange.fail(500, "port is already allocated: " + error.message);
  }
  // The backend takes a network that this host lacks for an overlay network.
  if (error.reason == ErrorReason::kNotInCluster ||
      error.reason == ErrorReason::kNetworkNotOnHost) {
    const std::string name = missing_network(exchange, container.spec().networks());
    if (!name.empty()) return not_found("network " + name + " not found");
  }
  if (error.reason == ErrorReason::kCommandIsDirectory) {
    return invalid_argument(error.message + ": permission denied");
  }
  // The missing container may also be one whose namespace this container joins.
  if (error.subject != container.id() && error.subject != container.spec().name()) return error;
  return container_error(error, exchange.id());
}

Status post_container_start(Exchange& exchange) {
  const Result<uint32_t> length = parse_unsigned("length", exchange.header("Content-Length"));
  if (length && *length > kMaxStartBodyBytes) {
    return invalid_argument(
        "starting a container with a non-empty request body was removed in API version 1.24: send "
        "HostConfig when you create the container");
  }
  if (!exchange.query("checkpoint").empty()) {
    return unimplemented("checkpoints are not supported: start the container without one");
  }
  const containers::Container container = SHOAL_TRY(find_container(exchange));
  if (container.status().paused()) {
    return conflict("cannot start a paused container, try unpause instead");
  }
  if (is_active(container)) return exchange.respond(304);
  containers::StartRequest request;
  request.set_container(container.id());
  const auto started = exchange.call(rpc::kStartContainer, std::move(request), rpc::kNoDeadline);
  return started ? exchange.respond(204) : fail_start(exchange, container, started.error());
}

Result<containers::StopRequest> read_stop_request(const Exchange& exchange, const std::string& id) {
  containers::StopRequest request;
  request.set_container(id);
  request.set_signal(exchange.query("signal"));
  if (!exchange.query("t").empty()) {
    request.set_timeout(settings::stop_timeout_of(SHOAL_TRY(exchange.query_int("t", 0))));
  }
  return request;
}

Status post_container_stop(Exchange& exchange) {
  const containers::Container container = SHOAL_TRY(find_container(exchange));
  containers::StopRequest request = SHOAL_TRY(read_stop_request(exchange, container.id()));
  if (!is_active(container)) return exchange.respond(304);
  const auto stopped = exchange.call(rpc::kStopContainer, std::move(request), rpc::kNoDeadline);
  // A container with AutoRemove may have exited and been removed meanwhile.
  if (!stopped && stopped.error().code != ErrorClass::kNotFound) return stopped.error();
  return exchange.respond(204);
}

Status post_container_restart(Exchange& exchange) {
  const containers::Container container = SHOAL_TRY(find_container(exchange));
  containers::RestartRequest request;
  *request.mutable_stop() = SHOAL_TRY(read_stop_request(exchange, container.id()));
  const auto done = exchange.call(rpc::kRestartContainer, std::move(request), rpc::kNoDeadline);
  return done ? exchange.respond(204) : fail_start(exchange, container, done.error());
}

Status post_container_kill(Exchange& exchange) {
  const containers::Container container = SHOAL_TRY(find_container(exchange));
  containers::KillRequest request;
  request.set_container(container.id());
  request.set_signal(exchange.query("signal"));
  const auto killed = exchange.call(rpc::kKillContainer, std::move(request), rpc::kNoDeadline);
  if (killed) return exchange.respond(204);
  Error error = killed.error();
  // containerd reports a process that has just exited as missing.
  if (error.code == ErrorClass::kNotFound || error.reason == ErrorReason::kContainerNotRunning) {
    error = conflict("container " + container.id() + " is not running");
  }
  return error.wrap("cannot kill container: " + exchange.id());
}

Status delete_container(Exchange& exchange) {
  if (exchange.query_bool("link")) {
    return unimplemented("removing a link is not supported: create the container again without it");
  }
  const Result<containers::Container> found = find_container(exchange);
  // A container whose record is unreadable cannot be inspected, but it can be removed.
  if (!found && found.error().code != ErrorClass::kDataLoss) return found.error();
  containers::RemoveRequest request;
  const std::string reference(exchange.id());
  request.set_container(found ? found->id() : reference.substr(reference.starts_with('/') ? 1 : 0));
  request.set_force(exchange.query_bool("force"));
  request.set_volumes(exchange.query_bool("v"));
  const auto removed = exchange.call(rpc::kRemoveContainer, std::move(request), rpc::kNoDeadline);
  if (removed) return exchange.respond(204);
  if (removed.error().code != ErrorClass::kConflict || !found || !is_active(*found) ||
      exchange.query_bool("force")) {
    return container_error(removed.error(), exchange.id());
  }
  const std::string state = cli::state_text(*found);
  return conflict("You cannot remove container \"/" + found->spec().name() + "\": container is " +
                  state +
                  (state == "paused" ? " and must be unpaused first"
                                     : ": stop the container before removing or force remove"));
}

Status post_container_prune(Exchange& exchange) {
  resources::PruneRequest request;
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  Value deleted;
  uint64_t reclaimed = 0;
  SHOAL_TRY(exchange.stream(rpc::kPruneContainers, std::move(request),
                            [&](const resources::Pruned& pruned) {
                              deleted.push(pruned.id());
                              reclaimed += pruned.bytes();
                              return ok_status();
                            }));
  return exchange.respond(200, Value::object({{"ContainersDeleted", std::move(deleted)},
                                              {"SpaceReclaimed", reclaimed}}));
}

}  // namespace

void add_containers_routes(Router& router) {
  router.add("POST", "/containers/create", post_container_create);
  router.add("GET", "/containers/json", get_container_list);
  router.add("GET", "/containers/{name...}/json", get_container_details);
  router.add("POST", "/containers/{id}/start", post_container_start);
  router.add("POST", "/containers/{id}/stop", post_container_stop);
  router.add("POST", "/containers/{id}/restart", post_container_restart);
  router.add("POST", "/containers/{id}/kill", post_container_kill);
  router.add("DELETE", "/containers/{name...}", delete_container);
  router.add("POST", "/containers/prune", post_container_prune);
}

}  // namespace shoal::api::docker
