#include "api/backend/build_routes.h"

#include <atomic>

#include "api/backend/runtime_calls.h"
#include "api/backend/stream_senders.h"
#include "base/runtime/events.h"
#include "base/runtime/log.h"
#include "base/runtime/until.h"
#include "containers/builds/commit.h"
#include "containers/builds/image_build.h"
#include "containers/host/host_files.h"
#include "model/container/image_name.h"
#include "model/deploy_builds.h"

namespace shoal::api {
namespace {

// Compose builds all services at once. Each build occupies a thread of the runtime's pool.
constexpr int kMaxBuilds = 32;

// Returns "" unless `shoal deploy` has started the build. A tag may change with each release, and
// not every Compose labels an image with its service.
std::string deploy_series_of(const images::BuildImageRequest& request) {
  const auto project = request.arguments().find(kDeployBuildArgument);
  if (project == request.arguments().end()) return "";
  const auto service = request.labels().find("com.docker.compose.service");
  if (service != request.labels().end()) return project->second + "_" + service->second;
  const auto name = parse_image_reference(request.names().empty() ? "" : request.names(0));
  return project->second + " " + request.target() + " " + (name ? name->repository : "");
}

Status build_with_output(worker::Containers& runtime, HostBuilds& builds,
                         const images::BuildImageRequest& request, rpc::Stream& stream) {
  const std::string series = deploy_series_of(request);
  worker::BuildSteps steps;
  std::stop_source stop;
  const auto request_stop = [stop]() mutable { stop.request_stop(); };
  const std::stop_callback on_shutdown(runtime.stop_token(), request_stop);
  stream.on_gone(request_stop);
  worker::ContainerNetworks networks;
  networks.attach = std::bind_front(&worker::Containers::connect, &runtime);
  networks.detach = std::bind_front(&worker::Containers::disconnect, &runtime);
  images::BuildProgress progress;
  const auto output = [&](std::string_view text) {
    steps.read(text);
    progress.set_output(text.data(), text.size());
    // This fails only after `stop`, which ends the build too.
    (void)send_and_wait(stream, progress, stop.get_token());
  };
  const Result<std::string> id =
      worker::build_image(runtime.images(), builds.buildah, {networks, runtime.stop_token()},
                          request, output, stop.get_token());
  if (!series.empty()) builds.record(series, id ? *id : "", steps);
  if (!id) return id.error();
  progress.Clear();
  progress.set_image_id(*id);
  return send_and_wait(stream, progress, stop.get_token());
}

Result<images::PruneBuildCacheResponse> prune_build_cache(
    worker::Buildah& buildah, const images::PruneBuildCacheRequest& request) {
  int64_t until = INT64_MAX;
  for (const resources::Filter& filter : request.filters()) {
    if (filter.key() == "until" || filter.key() == "unused-for") {
      until =
          std::min(until, SHOAL_TRY(parse_until(filter.value(), {worker::wall_now()})).nanoseconds);
    } else if (filter.key() != "label" && filter.key() != "label!") {
      return invalid_argument("invalid filter " + quoted_for_error(filter.key()) +
                              ": the build cache can only be filtered by until");
    }
  }
  images::PruneBuildCacheResponse response;
  response.set_bytes(SHOAL_TRY(buildah.prune([&](const images::BuildCache& cache) {
    return cache.used_at() >= until || cache.bytes() <= request.keep_bytes();
  })));
  if (response.bytes() > 0) {
    events::emit("builder", "prune", "", {{"reclaimed", std::to_string(response.bytes())}});
  }
  return response;
}

}  // namespace

HostBuilds::HostBuilds(worker::Containers& runtime, RemoveImages remove)
    : buildah(runtime.places().directory + "/buildah", runtime.stop_token()),
      deployed(runtime.places().directory + "/buildah/deployed"),
      remove_images(std::move(remove)) {}

void HostBuilds::record(const std::string& series, const std::string& image,
                        const worker::BuildSteps& steps) {
  const Status done = deployed.record(series, image, steps);
  if (!done) log::warn("builds", "cannot record a build error={}", done.error().message);
}

void HostBuilds::remove_old() {
  const Status done = deployed.remove_old(
      {remove_images, std::bind_front(&worker::Buildah::remove_entries, &buildah)});
  if (!done)
    log::info("builds", "old releases stay until the next build error={}", done.error().message);
}

void add_build_routes(Routes& routes, worker::Containers& runtime,
                      const std::shared_ptr<HostBuilds>& builds) {
  runtime.crew().post([builds] { builds->buildah.remove_leftovers(); });
  const RuntimeCalls calls(routes, runtime);
  calls.add(rpc::kCommitContainer, worker::commit_container);
  calls.add(rpc::kPruneBuildCache, [builds](worker::Containers&, const auto& request) {
    return prune_build_cache(builds->buildah, request);
  });
  const auto running = std::make_shared<std::atomic<int>>(0);
  routes.add_stream(rpc::kBuildImage, [=, &runtime](const auto& request, const StreamPtr& stream) {
    // The request lives as long as the stream.
    const auto job = [=, &runtime, &request] {
      Status built = resource_exhausted(std::to_string(kMaxBuilds) +
                                        " builds are already running: try again later");
      if (++*running <= kMaxBuilds) built = build_with_output(runtime, *builds, request, *stream);
      const bool was_last = --*running == 0;
      stream->finish(built);
      if (was_last) builds->remove_old();
    };
    if (!runtime.crew().post(job)) stream->finish(stopping_error());
  });
}

}  // namespace shoal::api
