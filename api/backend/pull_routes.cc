// The routes that transfer images as streams: pull, push and save. Each blocks a thread of the
// runtime's pool, and stops when its caller goes away.
#include <atomic>

#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "api/backend/stream_senders.h"
#include "containers/engine/containers.h"
#include "containers/images/image_export.h"
#include "containers/oci/image_platform.h"
#include "model/container/image_name.h"

namespace shoal::api {
namespace {

// A transfer may last for hours, so most of the pool's threads are kept for other calls.
constexpr size_t kMaxImageTransfers = worker::Containers::kMostCalls / 2;

using PullSender = ProgressSender<containers::PullProgress>;

Status pull_one_name(worker::Images& images, const containers::PullImageRequest& request,
                     PullSender& sender, const std::stop_token& stop) {
  const ImageReference name = SHOAL_TRY(parse_image_reference(request.name()));
  const auto report = [&](containers::PullProgress progress) {
    progress.set_path(name.repository.substr(name.registry.size() + 1));
    progress.set_reference(
        name.digest.empty() ? name.tag : short_image_name(name.repository) + "@" + name.digest);
    sender.add(progress, progress.step() == containers::PullProgress::DOWNLOADING);
  };
  SHOAL_TRY(images.pull(request, report, stop));
  return ok_status();
}

Status pull_all_tags(worker::Images& images, containers::PullImageRequest request,
                     PullSender& sender, const std::stop_token& stop) {
  const std::string repository = SHOAL_TRY(parse_image_reference(request.name())).repository;
  if (!request.platform().empty()) SHOAL_TRY(worker::parse_platform(request.platform()));
  const worker::RegistryAccess access{
      .auth = request.auth(), .insecure = request.insecure(), .stop = stop};
  for (const std::string& tag : SHOAL_TRY(images.registries().tags(repository, access))) {
    request.set_name(std::string(repository).append(":").append(tag));
    SHOAL_TRY(pull_one_name(images, request, sender, stop));
  }
  return ok_status();
}

void pull_with_progress(worker::Images& images, const containers::PullImageRequest& request,
                        const StreamPtr& stream, const std::stop_token& stop) {
  const auto sender = std::make_shared<PullSender>(stream);
  sender->finish(request.all_tags() ? pull_all_tags(images, request, *sender, stop)
                                    : pull_one_name(images, request, *sender, stop));
}

void push_with_progress(worker::Images& images, const images::PushImageRequest& request,
                        const StreamPtr& stream, const std::stop_token& stop) {
  const auto sender = std::make_shared<ProgressSender<images::PushProgress>>(stream);
  sender->finish(worker::push_image(
      images, request, [&](const images::PushProgress& progress) { sender->add(progress); }, stop));
}

void send_image_archive(worker::Images& images, const images::SaveImagesRequest& request,
                        const StreamPtr& stream, const std::stop_token& stop) {
  images::ArchiveChunk chunk;
  stream->finish(worker::save_images(images, request, [&](std::string_view data) {
    chunk.set_data(data.data(), data.size());
    return send_and_wait(*stream, chunk, stop);
  }));
}

}  // namespace

void add_pull_routes(Routes& routes, worker::Containers& runtime) {
  const auto running = std::make_shared<std::atomic<size_t>>(0);
  const auto add_transfer = [&](const auto& method, auto transfer) {
    routes.add_stream(
        method, [&runtime, running, transfer](const auto& request, const StreamPtr& stream) {
          // The request lives as long as the stream.
          const auto job = [&runtime, &request, running, transfer, stream] {
            std::stop_source stop;
            const auto request_stop = [stop]() mutable { stop.request_stop(); };
            const std::stop_callback on_shutdown(runtime.images().stop_token(), request_stop);
            stream->on_gone(request_stop);
            if (++*running <= kMaxImageTransfers) {
              transfer(runtime.images(), request, stream, stop.get_token());
            } else {
              stream->finish(resource_exhausted(
                  std::to_string(kMaxImageTransfers) +
                  " pulls, pushes and saves of images are already running: try again later"));
            }
            --*running;
          };
          if (!runtime.crew().post(job)) stream->finish(stopping_error());
        });
  };
  add_transfer(rpc::kStreamPullImage, pull_with_progress);
  add_transfer(rpc::kPushImage, push_with_progress);
  add_transfer(rpc::kSaveImages, send_image_archive);
}

}  // namespace shoal::api
