// The routes that list, tag, remove and prune images, and the route of disk usage. They run on the
// runtime's thread pool because they block.
#include <atomic>

#include "api/backend/build_routes.h"
#include "api/backend/image_filters.h"
#include "api/backend/parts.h"
#include "api/backend/registry_routes.h"
#include "api/backend/routes.h"
#include "api/backend/runtime_calls.h"
#include "api/backend/stream_senders.h"
#include "base/runtime/events.h"
#include "containers/engine/containers.h"
#include "containers/host/host_files.h"
#include "containers/images/image_catalog.h"
#include "containers/images/registry_reader.h"
#include "containers/oci/image_platform.h"
#include "containers/volumes/volume_size.h"
#include "model/relay_limits.h"
#include "proto/agent_images.pb.h"
#include "worker/supply/image_supply.h"

namespace shoal::api {
namespace {

// `docker service create` waits for this answer, and continues without it.
constexpr Duration kResolveImageTimeout = std::chrono::seconds(15);
// A measurement reads every directory of every volume, and continues if its caller goes away.
constexpr int kMaxDiskMeasurements = 8;
// A relayed prune begins no further removal after this time, so that its answer arrives.
constexpr Duration kRelayedPruneTime = manager::kMaxRelayedCallTime / 3;

Result<containers::ListResponse> every_container(worker::Containers& runtime) {
  containers::ListRequest request;
  request.set_all(true);
  return runtime.reports().list(request);
}

Result<std::vector<worker::ImageUser>> image_users(worker::Containers& runtime) {
  const containers::ListResponse all = SHOAL_TRY(every_container(runtime));
  std::vector<worker::ImageUser> users;
  for (const containers::Container& container : all.containers()) {
    const auto state = container.status().state();
    users.push_back({container.id(), container.image_digest(),
                     state != containers::ContainerStatus::CREATED &&
                         state != containers::ContainerStatus::EXITED,
                     container.spec().image()});
  }
  return users;
}

Result<worker::ImageCatalog> catalog_with_users(worker::Containers& runtime) {
  const auto users = SHOAL_TRY(image_users(runtime));
  return worker::read_catalog(runtime.images(), users);
}

Result<images::ImageSummaries> list_image_summaries(
    worker::Containers& runtime, const images::ListImageSummariesRequest& request) {
  const auto build_time = [&runtime](const std::string& reference) -> Result<int64_t> {
    return SHOAL_TRY(worker::inspect_image(runtime.images(), reference)).summary().created_at();
  };
  const ImageFilter filter =
      SHOAL_TRY(ImageFilter::for_list(request.filters(), WallTime{worker::wall_now()}, build_time));
  images::ImageSummaries out;
  for (images::ImageSummary& image : SHOAL_TRY(catalog_with_users(runtime))) {
    if (filter.apply(image)) *out.add_images() = std::move(image);
  }
  return out;
}

Result<images::ImageDetails> inspect_stored_image(worker::Containers& runtime,
                                                  const images::InspectImageRequest& request) {
  if (!request.platform().empty()) {
    const auto found = SHOAL_TRY(runtime.images().find(request.image()));
    SHOAL_TRY(
        worker::check_image_platform(request.image(), found.config->platform, request.platform()));
  }
  return worker::inspect_image(runtime.images(), request.image());
}

Result<images::TagImageResponse> tag_stored_image(worker::Containers& runtime, HostBuilds& builds,
                                                  const images::TagImageRequest& request) {
  SHOAL_TRY(runtime.images().tag(request.image(), request.name()));
  if (!request.built_for().empty()) {
    const auto built = SHOAL_TRY(runtime.images().find(request.name()));
    builds.record(request.built_for(), built.image.id(), {});
    builds.remove_old();
  }
  return images::TagImageResponse();
}

Result<containers::RemoveImageResponse> remove_stored_image(
    worker::Containers& runtime, const worker::ImageSupply& supply,
    const containers::RemoveImageRequest& request) {
  const auto users = SHOAL_TRY(image_users(runtime));
  worker::ImageRemoval removal{request.name(), request.force(), request.docker_rules()};
  // Only a manager that has the cluster's state knows the services.
  if (const auto needed = supply.ports().needed(false)) {
    for (const auto& [key, need] : (*needed)->by_key()) {
      if (manager::is_image_id(key)) removal.pinned_by[key] = need.service;
    }
  }
  return worker::remove_image(runtime.images(), removal, users);
}

Result<images::ResolvedImage> resolve_in_registry(worker::Containers& runtime,
                                                  const images::ResolveImageRequest& request) {
  worker::Images& store = runtime.images();
  const worker::RegistryAccess access{
      .auth = request.auth(), .timeout = kResolveImageTimeout, .stop = store.stop_token()};
  const worker::ResolvedImage found =
      SHOAL_TRY(worker::resolve_image(store.registries(), request.name(), access));
  images::ResolvedImage out;
  out.set_digest(found.digest);
  out.set_media_type(found.media_type);
  out.set_bytes(found.size);
  for (const worker::ImagePlatform& platform : found.platforms) {
    images::ResolvedImage::Platform& added = *out.add_platforms();
    added.set_os(platform.os);
    added.set_architecture(platform.architecture);
    added.set_variant(platform.variant);
  }
  return out;
}

// For a service, the order is that of resolve_service_image().
Result<images::ResolvedImage> resolve_for_client(worker::Containers& runtime,
                                                 worker::ImageSupply& supply,
                                                 const images::ResolveImageRequest& request) {
  const auto tagged = request.for_service() ? supply.find_tag_to_pin(request.name()) : std::nullopt;
  if (!tagged || tagged->registry_tag()) return resolve_in_registry(runtime, request);
  if (!request.auth().username().empty() || !request.auth().identity_token().empty()) {
    if (auto found = resolve_in_registry(runtime, request)) return found;
  }
  images::ResolvedImage out;
  out.set_id(tagged->id());
  out.set_tagged_at(tagged->named_at());
  if (const auto platform = platform_to_pin(*tagged)) *out.add_platforms() = *platform;
  return out;
}

Status measure_containers_into(worker::Containers& runtime, images::DiskUsage& usage) {
  containers::ListResponse all = SHOAL_TRY(every_container(runtime));
  containers::MeasureRequest request;
  for (const containers::Container& container : all.containers()) request.add_ids(container.id());
  const containers::MeasureResponse measured = SHOAL_TRY(runtime.files().measure(request));
  for (containers::Container& container : *all.mutable_containers()) {
    const auto size = measured.sizes().find(container.id());
    if (size == measured.sizes().end()) continue;  // It was just removed.
    images::DiskUsage::OfContainer& added = *usage.add_containers();
    *added.mutable_size() = size->second;
    *added.mutable_container() = std::move(container);
  }
  return ok_status();
}

Status measure_volumes_into(worker::Containers& runtime, images::DiskUsage& usage) {
  containers::ListVolumesResponse all = SHOAL_TRY(runtime.volumes().list({}));
  for (containers::Volume& volume : *all.mutable_volumes()) {
    images::DiskUsage::OfVolume& added = *usage.add_volumes();
    added.set_bytes(-1);
    // A device may be a network file system, which could block for ever.
    if (volume.options().empty()) {
      added.set_bytes(static_cast<int64_t>(
          SHOAL_TRY(worker::directory_bytes(volume.path(), runtime.images().stop_token()))));
    }
    *added.mutable_volume() = std::move(volume);
  }
  return ok_status();
}

Result<images::DiskUsage> measure_disk_usage(worker::Containers& runtime, worker::Buildah& buildah,
                                             const images::DiskUsageRequest& request) {
  images::DiskUsage usage;
  if (request.images()) {
    const worker::ImageCatalog catalog = SHOAL_TRY(catalog_with_users(runtime));
    usage.mutable_images()->Assign(catalog.begin(), catalog.end());
    usage.set_layer_bytes(worker::layer_bytes(catalog));
  }
  if (request.containers()) SHOAL_TRY(measure_containers_into(runtime, usage));
  if (request.volumes()) SHOAL_TRY(measure_volumes_into(runtime, usage));
  const auto cache = request.build_cache() ? SHOAL_TRY(buildah.measure()) : images::BuildCache();
  if (cache.bytes() > 0) *usage.mutable_build_cache() = cache;
  return usage;
}

// A container or a tag may have appeared since the image was listed, so both are checked again.
Result<containers::RemoveImageResponse> remove_unused_image(worker::Containers& runtime,
                                                            const std::string& id,
                                                            bool only_dangling) {
  const auto users = SHOAL_TRY(image_users(runtime));
  if (std::ranges::count(users, id, &worker::ImageUser::image_id) != 0) {
    return conflict("a container uses the image " + id);
  }
  return worker::remove_image(
      runtime.images(),
      {.reference = id, .force = true, .docker_rules = true, .only_untagged = only_dangling}, {});
}

// See DeployBuilds::Removers. Nothing is removed unless a quorum confirms what services need.
Result<std::set<std::string>> remove_old_releases(worker::Containers& runtime,
                                                  const worker::ImageSupply& supply,
                                                  const std::set<std::string>& ids) {
  const worker::ImageRecords records = SHOAL_TRY(runtime.images().names().list());
  const auto needed = SHOAL_TRY(supply.needed_by_cluster(records));
  std::set<std::string> remaining;
  std::set<std::string> tagged;
  for (const containerd::Image& record : records) {
    const std::string id = worker::record_id(record);
    if (ids.contains(id)) remaining.insert(id);
    if (!worker::record_tag_name(record).empty()) tagged.insert(id);
  }
  std::erase_if(remaining, [&](const std::string& id) {
    return !tagged.contains(id) && !needed.contains(id) && remove_unused_image(runtime, id, true);
  });
  return remaining;
}

struct ImagePrune {
  std::function<bool(const images::ImageSummary&)> spares;
  std::function<bool()> must_stop;  // It is asked before each removal.
  std::function<void(const containers::RemoveImageResponse&)> report;
};

Status prune_unused_images(worker::Containers& runtime, const Filters& filters,
                           const ImagePrune& prune) {
  const auto filter = SHOAL_TRY(ImageFilter::for_prune(filters, WallTime{worker::wall_now()}));
  ErrorList errors;
  uint64_t reclaimed = 0;
  const bool spares_by_label = has_filter(filters, "label!");
  for (images::ImageSummary& image : SHOAL_TRY(catalog_with_users(runtime))) {
    if (image.containers() != 0 || prune.spares(image) || !filter.apply(image)) continue;
    if (spares_by_label && worker::is_unreadable(image)) continue;
    if (prune.must_stop()) break;
    const auto removed = remove_unused_image(runtime, image.id(), filter.only_dangling());
    if (removed) {
      reclaimed += removed->bytes();
      prune.report(*removed);
      continue;
    }
    const ErrorClass code = removed.error().code;
    if (code != ErrorClass::kConflict && code != ErrorClass::kNotFound) errors.add(removed.error());
    // Each further removal would wait just as long for containerd.
    if (code == ErrorClass::kUnavailable || code == ErrorClass::kDeadlineExceeded) break;
  }
  events::emit("image", "prune", "", {{"reclaimed", std::to_string(reclaimed)}});
  return errors.empty() ? ok_status() : Status(errors.join());
}

// A manager spares the images that services need, because other nodes get them from it.
Status prune_local_images(worker::Containers& runtime, const worker::ImageSupply& supply,
                          const Filters& filters, rpc::Stream& stream,
                          ProgressSender<containers::RemoveImageResponse>& sender) {
  const auto needed = supply.needed_by_replica(SHOAL_TRY(runtime.images().names().list()));
  // A locked manager does not know the services, and keeps all that no registry has.
  const auto spares = [&needed](const images::ImageSummary& image) {
    return needed ? needed->contains(image.id()) : image.digests().empty();
  };
  return prune_unused_images(runtime, filters,
                             {spares, [&stream] { return stream.is_gone(); },
                              [&sender](const auto& removed) { sender.add(removed); }});
}

Result<agent::PruneNodeImagesResponse> prune_node_images(
    worker::Containers& runtime, const worker::ImageSupply& supply,
    const agent::PruneNodeImagesRequest& request) {
  const auto deadline = std::chrono::steady_clock::now() + kRelayedPruneTime;
  const worker::ImageRecords records = SHOAL_TRY(runtime.images().names().list());
  const auto needed = SHOAL_TRY(supply.needed_by_cluster(records));
  // The managers were not asked about an image that has arrived since.
  const auto spares = [&](const images::ImageSummary& image) {
    return needed.contains(image.id()) ||
           std::ranges::count(records, image.id(), worker::record_id) == 0;
  };
  agent::PruneNodeImagesResponse response;
  const auto must_stop = [&] {
    const bool full = response.ByteSizeLong() > manager::kMaxRelayedResponse / 2;
    const bool late = std::chrono::steady_clock::now() > deadline;
    response.set_more(!response.removed().empty() && (full || late));
    return response.more();
  };
  const Status pruned = prune_unused_images(
      runtime, request.filters(),
      {spares, must_stop, [&](const auto& removed) { *response.add_removed() = removed; }});
  if (!pruned && response.removed().empty()) return pruned.error();
  if (!pruned) response.set_error(pruned.error().message);
  return response;
}

}  // namespace

void add_image_routes(Routes& routes, worker::Containers& runtime, worker::ImageSupply& supply) {
  const RuntimeCalls calls(routes, runtime);
  calls.add(rpc::kListImageSummaries, list_image_summaries);
  calls.add(rpc::kInspectImage, inspect_stored_image);
  const auto builds = std::make_shared<HostBuilds>(
      runtime, std::bind_front(remove_old_releases, std::ref(runtime), std::cref(supply)));
  calls.add(rpc::kTagImage, [builds](worker::Containers& all, const auto& request) {
    return tag_stored_image(all, *builds, request);
  });
  calls.add(rpc::kRemoveImage, [&supply](worker::Containers& all, const auto& request) {
    return remove_stored_image(all, supply, request);
  });
  calls.add(rpc::kPruneNodeImages, [&supply](worker::Containers& all, const auto& request) {
    return prune_node_images(all, supply, request);
  });
  calls.add(rpc::kResolveImage, [&supply](worker::Containers& all, const auto& request) {
    return resolve_for_client(all, supply, request);
  });
  add_build_routes(routes, runtime, builds);
  const auto measuring = std::make_shared<std::atomic<int>>(0);
  calls.add(rpc::kMeasureDiskUsage, [=](worker::Containers& all, const auto& request) {
    Result<images::DiskUsage> usage =
        conflict("the disk usage is already being measured: try again when that has finished");
    if (++*measuring <= kMaxDiskMeasurements)
      usage = measure_disk_usage(all, builds->buildah, request);
    --*measuring;
    return usage;
  });
  routes.add_stream(rpc::kPruneImages, [&runtime, &supply](const auto& request,
                                                           const StreamPtr& stream) {
    // The request lives as long as the stream.
    const auto job = [&runtime, &supply, &request, stream] {
      const auto sender = std::make_shared<ProgressSender<containers::RemoveImageResponse>>(stream);
      sender->finish(prune_local_images(runtime, supply, request.filters(), *stream, *sender));
    };
    if (!runtime.crew().post(job)) stream->finish(stopping_error());
  });
}

}  // namespace shoal::api
