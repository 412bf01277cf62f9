#include "api/docker/images/routes.h"

#include <algorithm>

#include "api/docker/images/builds.h"
#include "api/docker/images/names.h"
#include "api/docker/images/transfers.h"
#include "api/docker/services/image_id_pin.h"
#include "api/view/disk_usage_view.h"
#include "api/view/image_view.h"

namespace shoal::api::docker {
namespace {

Status handle_image_list(Exchange& exchange) {
  images::ListImageSummariesRequest request;
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  // Clients before API 1.41 name a repository like this. `all` has no effect, because there are no
  // intermediate images.
  if (const std::string pattern = exchange.query("filter"); !pattern.empty()) {
    resources::Filter& filter = *request.add_filters();
    filter.set_key("reference");
    filter.set_value(pattern);
  }
  const auto found =
      SHOAL_TRY(with_image_error(exchange.call(rpc::kListImageSummaries, std::move(request))));
  const cli::ImageCounts counts{.shared_size = exchange.query_bool("shared-size")};
  Value list = Value::array();
  for (const images::ImageSummary& image : found.images()) {
    list.push(cli::image_list_entry(image, exchange.api_version(), counts));
  }
  return exchange.respond(200, list);
}

Result<images::ImageDetails> requested_image(Exchange& exchange, int platform_since) {
  images::InspectImageRequest request;
  request.set_platform(SHOAL_TRY(requested_platform(exchange, platform_since)));
  request.set_image(exchange.id());
  return with_image_error(exchange.call(rpc::kInspectImage, std::move(request)));
}

Status handle_image_inspect(Exchange& exchange) {
  const images::ImageDetails image = SHOAL_TRY(requested_image(exchange, 49));
  int version = exchange.api_version();
  // Compose 1 asks for the newest API version, but cannot recreate a container without
  // ContainerConfig, which 1.45 dropped.
  if (exchange.header("User-Agent").starts_with("docker-compose/1.")) {
    version = std::min(version, 44);
  }
  return exchange.respond(200, SHOAL_TRY(cli::image_inspect_document(image, version)));
}

Status handle_image_history(Exchange& exchange) {
  const images::ImageDetails image = SHOAL_TRY(requested_image(exchange, 48));
  return exchange.respond(200, SHOAL_TRY(cli::image_history_document(image)));
}

Status handle_image_tag(Exchange& exchange) {
  images::TagImageRequest request;
  request.set_image(exchange.id());
  request.set_name(SHOAL_TRY(name_with_tag(exchange.query("repo"), exchange.query("tag"))));
  SHOAL_TRY(with_image_error(exchange.call(rpc::kTagImage, std::move(request))));
  return exchange.respond(201);
}

// `noprune` has no effect, because images have no parents.
Status handle_image_delete(Exchange& exchange) {
  containers::RemoveImageRequest request;
  request.set_name(exchange.id());
  request.set_force(exchange.query_bool("force"));
  request.set_docker_rules(true);
  const auto removal = SHOAL_TRY(
      with_image_error(exchange.call(rpc::kRemoveImage, std::move(request), rpc::kNoDeadline)));
  Value items = Value::array();
  cli::add_removal_items(removal, items);
  return exchange.respond(200, items);
}

Status handle_image_prune(Exchange& exchange) {
  resources::PruneRequest request;
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  Value items = Value::array();
  uint64_t reclaimed = 0;
  SHOAL_TRY(exchange.stream(rpc::kPruneImages, std::move(request), [&](const auto& removal) {
    cli::add_removal_items(removal, items);
    reclaimed += removal.bytes();
    return ok_status();
  }));
  if (items.as_array()->empty()) items = Value();
  return exchange.respond(
      200, Value::object({{"ImagesDeleted", std::move(items)}, {"SpaceReclaimed", reclaimed}}));
}

Status handle_image_search(Exchange&) {
  return unimplemented(
      "searching for images is not supported: use the registry's website or `skopeo list-tags`");
}

Status handle_registry_login(Exchange& exchange) {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  containers::LoginRequest request;
  containers::RegistryAuth& auth = *request.mutable_auth();
  auth.set_username(body["username"].string());
  auth.set_password(body["password"].string());
  auth.set_identity_token(body["identitytoken"].string());
  auth.set_server(body["serveraddress"].string());
  if (body["registrytoken"].has_value()) {
    body["registrytoken"].reject("not supported: log in with a password or an identity token");
  }
  SHOAL_TRY(body.status());
  const auto checked = exchange.call(rpc::kLogin, std::move(request), rpc::kNoDeadline);
  if (!checked) return registry_failure(checked.error());
  return exchange.respond(200,
                          Value::object({{"IdentityToken", ""}, {"Status", "Login Succeeded"}}));
}

Status handle_distribution(Exchange& exchange) {
  images::ResolveImageRequest request;
  request.set_name(exchange.id());
  SHOAL_TRY(exchange.registry_auth(*request.mutable_auth()));
  request.set_for_service(resolves_only_for_services(exchange.header("User-Agent")));
  auto image = exchange.call(rpc::kResolveImage, std::move(request));
  if (!image) {
    const Error& error = image.error();
    return error.code == ErrorClass::kUnauthenticated ? image_error(error)
                                                      : registry_failure(error);
  }
  if (!image->id().empty()) image->set_digest(digest_for_image_id(image->id()));
  return exchange.respond(200, cli::distribution_document(*image));
}

Status handle_disk_usage(Exchange& exchange) {
  const std::vector<std::string> types = exchange.query_all("type");
  for (const std::string& type : types) {
    if (type == "container" || type == "image" || type == "volume" || type == "build-cache")
      continue;
    return invalid_argument("unknown object type: " + type +
                            ": expected container, image, volume or build-cache");
  }
  const auto wanted = [&types](const std::string& type) {
    return types.empty() || std::ranges::count(types, type) != 0;
  };
  images::DiskUsageRequest request;
  request.set_images(wanted("image"));
  request.set_containers(wanted("container"));
  request.set_volumes(wanted("volume"));
  request.set_build_cache(wanted("build-cache"));
  const auto usage = SHOAL_TRY(exchange.call(rpc::kMeasureDiskUsage, request, rpc::kNoDeadline));
  const WallTime now = WallTime{} + std::chrono::system_clock::now().time_since_epoch();
  return exchange.respond(200,
                          cli::disk_usage_document(request, usage, exchange.api_version(), now));
}

}  // namespace

void add_images_routes(Router& router) {
  router.add("GET", "/images/json", handle_image_list);
  router.add("GET", "/images/search", handle_image_search);
  router.add("GET", "/images/get", [](Exchange& exchange) {
    return handle_image_save(exchange, exchange.query_all("names"));
  });
  router.add("GET", "/images/{name...}/get",
             [](Exchange& exchange) { return handle_image_save(exchange, {exchange.id()}); });
  router.add("GET", "/images/{name...}/json", handle_image_inspect);
  router.add("GET", "/images/{name...}/history", handle_image_history);
  router.add("POST", "/images/create", handle_image_create);
  router.add("POST", "/images/load", handle_image_load);
  router.add("POST", "/images/prune", handle_image_prune);
  router.add("POST", "/images/{name...}/push", handle_image_push);
  router.add("POST", "/images/{name...}/tag", handle_image_tag);
  router.add("DELETE", "/images/{name...}", handle_image_delete);
  router.add("POST", "/auth", handle_registry_login);
  router.add("GET", "/distribution/{name...}/json", handle_distribution);
  router.add("GET", "/system/df", handle_disk_usage);
  add_build_routes(router);
}

}  // namespace shoal::api::docker
