// Creates, updates and removes services.
#include <google/protobuf/util/message_differencer.h>

#include "api/docker/cluster/on_manager.h"
#include "api/docker/services/handlers.h"
#include "api/docker/services/image_id_pin.h"
#include "api/docker/services/network_directory.h"
#include "api/docker/services/spec_merge.h"
#include "api/view/spec_form.h"
#include "base/types/error_reason.h"
#include "model/settings/extensions.h"
#include "model/settings/spec_schema.h"
#include "proto/images.pb.h"

namespace shoal::api::docker::swarm_services {
namespace {

using settings::member_of;
using settings::put_member;

// From this API version on, the client resolves an image's digest before it sends the spec.
constexpr int kClientPinsVersion = 30;

struct SentSpec {
  Value json;  // in the form of restore_spec()
  services::DockerForm form;
  settings::TranslatedSpec translated;
  std::vector<std::string> warnings;
  std::string image_id;  // if the client has just resolved the tag to a manager's image
};

// `stored` is null for a new service.
Result<SentSpec> read_sent_spec(Exchange& exchange, const services::ServiceSpec* stored) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  settings::NormalizedSpec normalized = settings::normalize_spec(body.value());
  if (!normalized.mistake.empty()) return invalid_argument(normalized.mistake);
  SentSpec out;
  out.json = std::move(normalized.spec);
  if (stored != nullptr) {
    settings::keep_omitted_extensions(body, exchange.api_version(), cli::restore_spec(*stored),
                                      out.json);
  }
  Value* const container = member_of(member_of(&out.json, "TaskTemplate"), "ContainerSpec");
  if (Value* const image = member_of(container, "Image")) {
    std::string name = image->text();
    out.image_id = take_image_id(name);
    if (!out.image_id.empty()) *image = Value(name);
  }
  NetworkDirectory networks(exchange);
  SHOAL_TRY(networks.resolve_targets(member_of(&out.json, "Networks")));
  SHOAL_TRY(networks.resolve_targets(member_of(member_of(&out.json, "TaskTemplate"), "Networks")));
  if (out.json.find("Networks") != nullptr &&
      out.json.find("TaskTemplate")->find("Networks") == nullptr) {
    out.form.set_top_level_networks(true);
    Value moved = settings::take_member(&out.json, "Networks");
    put_member(member_of(&out.json, "TaskTemplate"), "Networks", std::move(moved));
  }
  out.translated = settings::translate_spec(out.json);
  SHOAL_TRY(out.translated.status);
  out.warnings = std::move(out.translated.warnings);
  for (const std::string& path : normalized.unknown) {
    out.warnings.push_back(path + " is not supported and is ignored");
  }
  return out;
}

// Sets the members that the requests to create and to update a service have in common.
template <typename Request>
Status complete_request(const Exchange& exchange, SentSpec& sent, Request& request) {
  if (!sent.image_id.empty()) request.mutable_spec()->mutable_task()->set_image_id(sent.image_id);
  if (!cli::remember_spec(sent.json, sent.form, *request.mutable_spec())) {
    sent.warnings.emplace_back(
        "the spec is too large to keep exactly as it was sent: inspect shows an equivalent one");
  }
  request.set_resolve_image(exchange.api_version() < kClientPinsVersion
                                ? control::RESOLVE_IMAGE_CHANGED
                                : control::RESOLVE_IMAGE_BY_CLIENT);
  containers::RegistryAuth auth;
  SHOAL_TRY(exchange.registry_auth(auth));
  if (auth.username().empty() && auth.identity_token().empty()) return ok_status();
  services::RegistryCredentials& credentials = *request.mutable_registry_credentials();
  credentials.set_registry(auth.server());
  credentials.set_username(auth.username());
  credentials.set_password(auth.password());
  credentials.set_identity_token(auth.identity_token());
  return ok_status();
}

// A first pin replaces the tasks, so it waits while they stay the same and the tag has not moved.
// Repeating a deployment after an upgrade or a migration thus restarts nothing.
void postpone_first_pin(Exchange& exchange, const services::Service& stored, SentSpec& sent,
                        services::TaskSpec& task) {
  const services::TaskSpec& before = stored.spec().task();
  if (sent.image_id.empty() || !before.image_id().empty()) return;
  services::TaskSpec unpinned = task;
  *unpinned.mutable_placement()->mutable_platforms() = before.placement().platforms();
  if (!google::protobuf::util::MessageDifferencer::Equivalent(unpinned, before)) return;
  images::ResolveImageRequest request;
  request.set_name(task.image());
  request.set_for_service(true);
  const auto image = exchange.call(rpc::kResolveImage, std::move(request));
  if (!image || image->id() != sent.image_id || image->tagged_at() > stored.created_at()) return;
  task = before;
  sent.image_id.clear();
  settings::take_member(member_of(member_of(&sent.json, "TaskTemplate"), "Placement"), "Platforms");
}

// In Docker, a port that is taken and a secret that is missing make the spec invalid.
Error write_error(const Error& error) {
  const bool port_taken = error.reason == ErrorReason::kPortInUse;
  const bool file_missing =
      error.code == ErrorClass::kNotFound && error.reason != ErrorReason::kNoSuchService;
  return port_taken || file_missing ? invalid_argument(error.message) : error;
}

template <typename Response>
Value warnings_value(const std::vector<std::string>& ours, const Response& response) {
  Value::Array out(ours.begin(), ours.end());
  out.insert(out.end(), response.warnings().begin(), response.warnings().end());
  return out.empty() ? Value() : Value(std::move(out));
}

// The stored credentials are kept for each registry, so both sources select the same ones.
Status check_update_options(const Exchange& exchange, const services::Service& stored) {
  const std::string rollback = exchange.query("rollback");
  if (!rollback.empty() && rollback != "none" && rollback != "previous") {
    return invalid_argument("unrecognized rollback option " + rollback.substr(0, 64) +
                            ": expected previous or none");
  }
  const std::string source = exchange.query("registryAuthFrom");
  if (!source.empty() && source != "spec" && source != "previous-spec") {
    return invalid_argument("unsupported registryAuthFrom value " + source.substr(0, 64) +
                            ": expected spec or previous-spec");
  }
  if (stored.has_previous() || (rollback != "previous" && source != "previous-spec")) {
    return ok_status();
  }
  const std::string remedy =
      ": to return to the release before the running one, use `shoal service rollback --earlier " +
      stored.spec().name() + "`";
  return invalid_argument("service " + stored.id() + " does not have a previous spec" +
                          (stored.has_earlier() ? remedy : ""));
}

Status check_identity(const services::ServiceSpec& stored, const services::ServiceSpec& sent) {
  const std::string remedy = ": create a new service and remove this one";
  if (sent.mode() != stored.mode()) {
    return unimplemented("service mode change is not allowed" + remedy);
  }
  if (sent.name() == stored.name()) return ok_status();
  return unimplemented("renaming services is not supported" + remedy);
}

}  // namespace

Status create_service(Exchange& exchange) {
  // Otherwise a node that is not a manager would report the networks as missing.
  SHOAL_TRY(require_manager(exchange));
  SentSpec sent = SHOAL_TRY(read_sent_spec(exchange, nullptr));
  control::CreateServiceRequest request;
  *request.mutable_spec() = spec_to_create(std::move(sent.translated));
  SHOAL_TRY(complete_request(exchange, sent, request));
  request.set_stopped(exchange.query_bool("shoal-stopped"));
  const std::string name = request.spec().name();
  const auto created = exchange.call(rpc::kCreateService, std::move(request));
  if (!created && created.error().reason == ErrorReason::kNameInUse) {
    return already_exists("name conflicts with an existing object: service " + name +
                          " already exists");
  }
  if (!created) return write_error(created.error());
  Value out = Value::object({{"ID", created->service().id()}});
  Value warnings = warnings_value(sent.warnings, *created);
  if (!warnings.is_null()) out.set("Warnings", std::move(warnings));
  return exchange.respond(201, out);
}

Status update_service(Exchange& exchange) {
  const uint64_t version = SHOAL_TRY(version_in_query(exchange, "service"));
  const control::InspectServiceResponse found = SHOAL_TRY(find_service(exchange));
  const services::Service& stored = found.service().service();
  SHOAL_TRY(check_update_options(exchange, stored));
  control::UpdateServiceRequest request;
  request.set_service(stored.id());
  request.set_spec_version(version);
  request.set_rollback(exchange.query("rollback") == "previous");
  request.set_run_job_again(true);
  request.set_start(exchange.query_bool("shoal-start"));
  request.set_stopped(exchange.query_bool("shoal-stopped"));
  SentSpec sent;
  if (!request.rollback()) {
    sent = SHOAL_TRY(read_sent_spec(exchange, &stored.spec()));
    if (sent.translated.spec.name().empty()) {
      sent.translated.spec.set_name(stored.spec().name());
      put_member(&sent.json, "Name", stored.spec().name());
    }
    SHOAL_TRY(check_identity(stored.spec(), sent.translated.spec));
    *request.mutable_spec() = SHOAL_TRY(spec_to_update(stored.spec(), std::move(sent.translated)));
    postpone_first_pin(exchange, stored, sent, *request.mutable_spec()->mutable_task());
    sent.form.set_replaced_version(version);
    SHOAL_TRY(complete_request(exchange, sent, request));
  }
  // The managers check the version again, but they take 0 to mean any version.
  const bool before_files = version != 0 && version == stored.spec_version_before_files();
  if (version != stored.spec_version() && !before_files) return out_of_sequence("service");
  const auto updated = exchange.call(rpc::kUpdateService, std::move(request));
  if (!updated) return write_error(updated.error());
  return exchange.respond(200,
                          Value::object({{"Warnings", warnings_value(sent.warnings, *updated)}}));
}

Status remove_service(Exchange& exchange) {
  control::RemoveServiceRequest request;
  request.set_service(SHOAL_TRY(find_service(exchange)).service().service().id());
  request.set_keep_releases(exchange.query_bool("shoal-keep-releases"));
  request.set_release_names(exchange.query_bool("shoal-release-names"));
  SHOAL_TRY(exchange.call(rpc::kRemoveService, std::move(request)));
  return exchange.respond(200);
}

}  // namespace shoal::api::docker::swarm_services
