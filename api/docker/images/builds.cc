#include "api/docker/images/builds.h"

#include <algorithm>

#include "api/docker/http/parameters.h"
#include "api/docker/images/buildkit.h"
#include "api/docker/images/names.h"
#include "api/docker/images/transfers.h"
#include "api/http/text.h"
#include "api/view/disk_usage_view.h"
#include "base/codec/text.h"
#include "proto/images.pb.h"

namespace shoal::api::docker {
namespace {

constexpr std::pair<const char*, const char*> kRefusedBuildParameters[] = {
    {"remote", "send the context as a tar archive in the body, as DOCKER_BUILDKIT=0 does"},
    {"outputs", "build an image, and export it with `docker save`"},
    {"securityopt", "Docker supports it only on Windows"},
    {"cgroupparent", "limit the build with --memory and --cpu-quota"}};

Error unsupported_build_parameter(const std::string& name, const std::string& remedy) {
  return invalid_argument("the build parameter \"" + name + "\" is not supported: " + remedy);
}

Status check_build_parameters(const Exchange& exchange) {
  for (const auto& [name, remedy] : kRefusedBuildParameters) {
    const std::string value = exchange.query(name);
    if (value.empty() || value == "null" || value == "[]") continue;
    return unsupported_build_parameter(name, remedy);
  }
  if (exchange.query_bool("squash")) {
    return unsupported_build_parameter("squash", "use a multi-stage build");
  }
  if (exchange.query("networkmode").starts_with("container:")) {
    return unsupported_build_parameter("networkmode=container:", "name the container's network");
  }
  if (const std::string text = exchange.query("isolation"); !text.empty() && text != "default") {
    return unsupported_build_parameter("isolation", "Docker supports it only on Windows");
  }
  const std::string version = exchange.query("version");
  if (version.empty() || version == "1" || version == "2") return ok_status();
  return invalid_argument("invalid version \"" + excerpt(version) + "\": expected 1 or 2");
}

// Calls read() with the JSON in `text`, which is the parameter or header `name`.
template <typename Read>
Status read_build_json(const std::string& name, const std::string& text, Read read) {
  // The values become arguments of buildah, and the kernel limits those.
  constexpr size_t kMaxJsonBytes = 120U << 10;
  if (text.size() > kMaxJsonBytes) return invalid_argument(name + " is longer than 120 KiB");
  const Result<JsonInput> json = JsonInput::parse(text);
  if (json) read(*json);
  const Status status = json ? json->status() : json.error();
  return status ? status : status.error().wrap("error reading " + name);
}

Status read_build_collections(const Exchange& exchange, images::BuildImageRequest& request) {
  const auto read = [&exchange](const char* name, const auto& each) {
    return read_build_json(name, exchange.query(name), each);
  };
  SHOAL_TRY(read("buildargs", [&](const JsonInput& json) {
    // An argument without a value keeps the Dockerfile's default.
    for (const auto& [name, value] : json.members()) {
      if (value.present()) (*request.mutable_arguments())[name] = value.string();
    }
  }));
  SHOAL_TRY(read("labels", [&](const JsonInput& json) {
    for (const auto& [name, value] : json.string_map()) (*request.mutable_labels())[name] = value;
  }));
  SHOAL_TRY(read("cachefrom", [&](const JsonInput& json) {
    for (const std::string& image : json.strings()) request.add_cache_from(image);
  }));
  SHOAL_TRY(read("ulimits", [&](const JsonInput& json) {
    for (const JsonInput& item : json.items()) {
      containers::Ulimit& limit = *request.add_ulimits();
      limit.set_name(item["Name"].string());
      limit.set_soft(item["Soft"].int64());
      limit.set_hard(item["Hard"].int64());
    }
  }));
  // As in Docker, a malformed header counts as one without credentials.
  const std::string logins = decode_base64(exchange.header("X-Registry-Config")).value_or("");
  (void)read_build_json("X-Registry-Config", logins, [&](const JsonInput& json) {
    for (const auto& [server, entry] : json.members()) {
      const auto login = parse_registry_auth(to_base64(as_bytes(entry.value().json())));
      if (!login || (login->username.empty() && login->identity_token.empty())) continue;
      containers::RegistryAuth& auth = *request.add_logins();
      auth.set_server(server);
      auth.set_username(login->username);
      auth.set_password(login->password);
      auth.set_identity_token(login->identity_token);
    }
  });
  return ok_status();
}

// `rm` and `forcerm` have no effect, because a build leaves no containers.
Result<images::BuildImageRequest> read_build_request(const Exchange& exchange) {
  SHOAL_TRY(check_build_parameters(exchange));
  images::BuildImageRequest request;
  SHOAL_TRY(read_build_collections(exchange, request));
  for (const std::string& name : exchange.query_all("t")) {
    if (!name.empty()) request.add_names(name);
  }
  for (const std::string& host : exchange.query_all("extrahosts")) {
    if (!host.empty()) request.add_extra_hosts(host);
  }
  request.set_dockerfile(exchange.query("dockerfile"));
  request.set_target(exchange.query("target"));
  request.set_platform(exchange.query("platform"));
  request.set_no_cache(exchange.query_bool("nocache"));
  request.set_pull(exchange.query_bool("pull"));
  if (const std::string mode = exchange.query("networkmode"); mode != "default") {
    request.set_network(mode);
  }
  containers::Resources& resources = *request.mutable_resources();
  resources.set_memory(SHOAL_TRY(exchange.query_int("memory", 0)));
  resources.set_memory_swap(SHOAL_TRY(exchange.query_int("memswap", 0)));
  resources.set_cpu_shares(SHOAL_TRY(exchange.query_int("cpushares", 0)));
  resources.set_cpu_period(SHOAL_TRY(exchange.query_int("cpuperiod", 0)));
  resources.set_cpu_quota(SHOAL_TRY(exchange.query_int("cpuquota", 0)));
  resources.set_shm_bytes(SHOAL_TRY(exchange.query_int("shmsize", 0)));
  resources.set_cpuset_cpus(exchange.query("cpusetcpus"));
  resources.set_cpuset_mems(exchange.query("cpusetmems"));
  return request;
}

// Sends a build's output. With `q`, the end of it is only sent if the build fails.
class BuildLines {
 public:
  explicit BuildLines(Exchange& exchange) : exchange_(exchange) {}

  Status add(const std::string& output) {
    constexpr size_t kMaxUnsentBytes = 64U << 10;
    unsent_ += output;
    if (quiet_) {
      unsent_.erase(0, unsent_.size() - std::min(unsent_.size(), kMaxUnsentBytes));
      return ok_status();
    }
    // A character that continues in the next chunk waits for it.
    size_t size = unsent_.size();
    while (size > 0 && unsent_.size() - size < 4 && (unsent_[size - 1] & 0x80) != 0) {
      if ((unsent_[--size] & 0x40) != 0) break;
    }
    const std::string text = unsent_.substr(0, size);
    unsent_.erase(0, size);
    return send(text);
  }

  // docker-py finds the ID in the text, and other clients find it in `aux`.
  Status succeed(const std::string& id, const std::vector<std::string>& names) {
    if (quiet_) return send(id + "\n");
    Value result = Value::object({{"aux", Value::object({{"ID", id}})}});
    if (exchange_.query("version") == "2") result.set("id", "moby.image.id");
    if (exchange_.api_version() >= 30) SHOAL_TRY(send_progress(exchange_, result));
    SHOAL_TRY(send(unsent_));
    SHOAL_TRY(send("Successfully built " + id.substr(id.find(':') + 1, 12) + "\n"));
    for (const std::string& name : names) {
      SHOAL_TRY(
          send("Successfully tagged " + name + (has_tag_or_digest(name) ? "\n" : ":latest\n")));
    }
    return ok_status();
  }

  Status fail(const Error& error) {
    SHOAL_TRY(send(unsent_));
    return report_transfer_error(exchange_, registry_failure(error));
  }

 private:
  Status send(const std::string& text) {
    return text.empty() ? ok_status() : send_progress(exchange_, Value::object({{"stream", text}}));
  }

  Exchange& exchange_;
  const bool quiet_ = exchange_.query_bool("q");
  std::string unsent_;
};

Status handle_build(Exchange& exchange) {
  const images::BuildImageRequest request = SHOAL_TRY(read_build_request(exchange));
  BuildLines lines(exchange);
  const Status built =
      exchange.upload_and_stream(rpc::kBuildImage, request, [&](const auto& progress) {
        if (progress.image_id().empty()) return lines.add(progress.output());
        return lines.succeed(progress.image_id(), {request.names().begin(), request.names().end()});
      });
  return built ? built : lines.fail(built.error());
}

// `all` has no effect, because no image depends on the cache.
Status handle_build_prune(Exchange& exchange) {
  images::PruneBuildCacheRequest request;
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  if (SHOAL_TRY(exchange.query_int("min-free-space", 0)) != 0) {
    return unsupported_build_parameter("min-free-space", "use max-used-space");
  }
  int64_t keep = 0;
  for (const char* name : {"keep-storage", "reserved-space", "max-used-space"}) {
    keep = std::max(keep, SHOAL_TRY(exchange.query_int(name, 0)));
  }
  request.set_keep_bytes(static_cast<uint64_t>(keep));
  const uint64_t bytes =
      SHOAL_TRY(exchange.call(rpc::kPruneBuildCache, request, rpc::kNoDeadline)).bytes();
  Value deleted;
  if (bytes > 0) (deleted = Value::array()).push(cli::kBuildCacheId);
  return exchange.respond(
      200, Value::object({{"CachesDeleted", std::move(deleted)}, {"SpaceReclaimed", bytes}}));
}

Status handle_commit(Exchange& exchange) {
  images::CommitContainerRequest request;
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  if (body.present()) request.set_config(body.value().json());
  request.set_container(exchange.query("container"));
  if (const std::string repository = exchange.query("repo"); !repository.empty()) {
    request.set_name(SHOAL_TRY(name_with_tag(repository, exchange.query("tag"))));
  }
  request.set_author(exchange.query("author"));
  request.set_comment(exchange.query("comment"));
  request.set_no_pause(!exchange.query_bool("pause", true));
  for (const std::string& change : requested_changes(exchange)) request.add_changes(change);
  const auto image = SHOAL_TRY(exchange.call(rpc::kCommitContainer, request, rpc::kNoDeadline));
  return exchange.respond(201, Value::object({{"Id", image.image_id()}}));
}

}  // namespace

void add_build_routes(Router& router) {
  router.add("POST", "/build", handle_build);
  router.add("POST", "/build/prune", handle_build_prune);
  router.add("POST", "/build/cancel", [](Exchange&) -> Status {
    return unimplemented("a build cannot be cancelled by its ID: close its connection instead");
  });
  router.add("POST", "/commit", handle_commit);
  router.add("POST", "/session", hold_buildkit_session);
  router.add("POST", "/grpc", refuse_buildkit_calls);
}

}  // namespace shoal::api::docker
