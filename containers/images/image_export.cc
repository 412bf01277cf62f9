#include "containers/images/image_export.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>

#include "containers/images/registry_errors.h"
#include "containers/images/registry_reader.h"
#include "containers/images/registry_retry.h"
#include "containers/oci/image_platform.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

constexpr int64_t kExportChunkBytes = 1 << 20;
// This is well within the life of the lease.
constexpr std::chrono::hours kMaxPushTime{12};

constexpr StreamMethod<containerd::ReadContentRequest, containerd::ReadContentResponse>
    kReadContentRange{kReadContent};

// Each chunk is a call of its own, so no call waits for a slow reader.
Status copy_blob(Containerd& containerd, const Blob& blob, const ByteSink& sink) {
  containerd::ReadContentRequest request;
  request.set_digest(blob.digest);
  std::string chunk;
  for (int64_t offset = 0; offset < blob.size; offset += request.size()) {
    request.set_offset(offset);
    request.set_size(std::min(kExportChunkBytes, blob.size - offset));
    chunk.clear();
    SHOAL_TRY(containerd.each(kReadContentRange, request, Containerd::kCallTime,
                              [&chunk](const auto& part) { chunk += part.data(); }));
    if (std::ssize(chunk) != request.size()) {
      return data_loss("the stored blob " + blob.digest + " is shorter than its manifest says");
    }
    SHOAL_TRY(sink(chunk));
  }
  return ok_status();
}

// Adds all of the image's blobs to the writer's lease.
Result<ExportedImage> hold_image(Images& store, ImageWriter& lease,
                                 const containerd::Image& record) {
  const containerd::Descriptor& target = record.target();
  ExportedImage image{.target = {target.media_type(), target.digest(), target.size()}};
  image.manifest = *SHOAL_TRY(store.manifest_of(record));
  for (const Blob& blob : image.blobs()) {
    if (SHOAL_TRY(lease.hold_blob(blob.digest))) continue;
    return conflict("image " + short_image_name(record.name()) + " lacks the blob " + blob.digest +
                    ": pull or load the image again");
  }
  return image;
}

std::vector<containerd::Image> tags_of_repository(const ImageRecords& all,
                                                  const std::string& repository) {
  std::vector<containerd::Image> tags;
  for (const containerd::Image& record : all) {
    const auto name = parse_image_reference(record.name());
    if (name && name->repository == repository && !record_tag_name(record).empty() &&
        !record_id(record).empty()) {
      tags.push_back(record);
    }
  }
  return tags;
}

// The host has one platform of each image, so a request for a platform can only be checked.
Status check_record_platform(Images& store, const containerd::Image& record,
                             const std::string& wanted) {
  if (wanted.empty()) return ok_status();
  const auto config = SHOAL_TRY(store.config_of(record_id(record)));
  return check_image_platform(short_image_name(record.name()), config->platform, wanted);
}

// An image that is named by its ID or digest is saved without a tag.
Result<std::vector<ExportedImage>> hold_images_to_save(Images& store, ImageWriter& lease,
                                                       const images::SaveImagesRequest& request) {
  const ImageRecords all = SHOAL_TRY(store.names().list());
  std::vector<ExportedImage> held;
  for (const std::string& reference : request.images()) {
    const ImageReference name = SHOAL_TRY(parse_image_reference(reference));
    std::vector<containerd::Image> records;
    const bool bare = reference.find_first_of(":@", reference.rfind('/') + 1) == std::string::npos;
    if (bare) records = tags_of_repository(all, name.repository);
    const bool whole_repository = !records.empty();
    if (!whole_repository) records.push_back(SHOAL_TRY(find_record(all, reference)));
    for (const containerd::Image& record : records) {
      if (const Status suits = check_record_platform(store, record, request.platform()); !suits) {
        return suits.error().wrap("no suitable export target found");
      }
      auto image = std::ranges::find(held, record_id(record), &ExportedImage::id);
      if (image == held.end()) {
        ExportedImage added = SHOAL_TRY(hold_image(store, lease, record));
        image = held.insert(held.end(), std::move(added));
      }
      const std::string tag = record_tag_name(record);
      if (whole_repository || (name.digest.empty() && tag == name.repository + ":" + name.tag)) {
        image->tags.insert(tag);
      }
    }
  }
  return held;
}

Status copy_blob_to_file(Containerd& containerd, const Blob& blob, const std::string& path,
                         const std::stop_token& stop) {
  std::ofstream file(path, std::ios::binary);
  const auto state = [&]() -> Status {
    if (stop.stop_requested()) return unavailable("the push was cancelled");
    if (file.flush()) return ok_status();
    return internal_error("cannot write " + path + ": " + std::strerror(errno));
  };
  SHOAL_TRY(copy_blob(containerd, blob, [&](std::string_view chunk) {
    file.write(chunk.data(), std::ssize(chunk));
    return state();
  }));
  return state();
}

// A later attempt skips the layers that the registry has by then.
Result<std::string> upload_with_retries(
    const Registries& registries, const std::string& directory, const std::string& reference,
    RegistryAccess access, const std::function<void(const images::PushProgress&)>& report) {
  const auto deadline = std::chrono::steady_clock::now() + access.timeout;
  RegistryRetry retry;
  while (true) {
    Result<std::string> digest = registries.upload(directory, reference, access);
    const auto now = std::chrono::steady_clock::now();
    if (digest || access.stop.stop_requested()) return digest;
    if (!retry.has_progress() && is_broken_upload(digest.error())) retry.note_progress(now);
    const auto delay = retry.delay_after(digest.error(), now);
    if (!delay || now + *delay >= deadline) return digest;
    images::PushProgress progress;
    progress.set_step(images::PushProgress::RETRYING);
    progress.set_reason(digest.error().message);
    report(progress);
    pause_before_retry(*delay, access.stop);
    access.timeout = deadline - now - *delay;
  }
}

Status push_tag(Images& store, const containerd::Image& record, const RegistryAccess& access,
                const std::function<void(const images::PushProgress&)>& report) {
  const auto work = SHOAL_TRY(store.new_writer());
  const ExportedImage image = SHOAL_TRY(hold_image(store, *work, record));
  const auto config = SHOAL_TRY(store.config_of(image.id()));
  const auto report_layers = [&](images::PushProgress::Step step) {
    for (const std::string& diff_id : config->diff_ids) {
      images::PushProgress progress;
      progress.set_step(step);
      progress.set_layer(diff_id);
      report(progress);
    }
  };
  report_layers(images::PushProgress::LAYER_PREPARING);
  for (const Blob& blob : image.blobs()) {
    const std::string file =
        blob == image.target ? "manifest.json" : blob.digest.substr(blob.digest.find(':') + 1);
    SHOAL_TRY(
        copy_blob_to_file(store.containerd(), blob, work->directory() + "/" + file, access.stop));
  }
  const std::string digest = SHOAL_TRY(
      upload_with_retries(store.registries(), work->directory(), record.name(), access, report));
  report_layers(images::PushProgress::LAYER_PUSHED);
  SHOAL_TRY(
      store.names().note_push(record, digest, registry_origin(record.name(), access.insecure)));
  store.emit_transfer("push", record.name(), image.id());
  images::PushProgress done;
  done.set_step(images::PushProgress::TAG_PUSHED);
  const ImageReference name = SHOAL_TRY(parse_image_reference(record.name()));
  done.set_tag(name.tag);
  done.set_digest(digest);
  // The push has succeeded, so an account that may not read the manifest only loses its size.
  RegistryAccess brief = access;
  brief.timeout = RegistryAccess().timeout;
  const auto pushed = describe_target(store.registries(), name.repository + "@" + digest, brief);
  if (pushed) done.set_manifest_bytes(static_cast<uint64_t>(pushed->size));
  report(done);
  return ok_status();
}

}  // namespace

Status save_images(Images& store, const images::SaveImagesRequest& request, const ByteSink& sink) {
  if (request.images().empty()) return invalid_argument("name at least one image to save");
  const auto lease = SHOAL_TRY(store.new_writer());
  const auto held = SHOAL_TRY(hold_images_to_save(store, *lease, request));
  SHOAL_TRY(write_image_archive(
      held,
      [&store](const Blob& blob, const ByteSink& to) {
        return copy_blob(store.containerd(), blob, to);
      },
      sink));
  for (const ExportedImage& image : held) store.emit("save", image.id(), image.id());
  return ok_status();
}

Status push_image(Images& store, const images::PushImageRequest& request,
                  const std::function<void(const images::PushProgress&)>& report,
                  const std::stop_token& stop) {
  const ImageReference name = SHOAL_TRY(parse_image_reference(request.name()));
  if (!name.digest.empty()) {
    return invalid_argument("cannot push a digest reference: tag the image and push the tag");
  }
  images::PushProgress started;
  started.set_step(images::PushProgress::STARTED);
  started.set_repository(name.repository);
  report(started);
  auto records = tags_of_repository(SHOAL_TRY(store.names().list()), name.repository);
  if (records.empty()) {
    return not_found("An image does not exist locally with the tag: " +
                     short_image_name(name.repository));
  }
  const std::string tag = name.repository + ":" + name.tag;
  std::erase_if(records,
                [&](const auto& each) { return !request.all_tags() && each.name() != tag; });
  if (records.empty()) return not_found("tag does not exist: " + short_image_name(tag));
  const RegistryAccess access{request.auth(), request.insecure(), kMaxPushTime, stop};
  for (const containerd::Image& record : records) {
    SHOAL_TRY(check_record_platform(store, record, request.platform()));
    const Status pushed = push_tag(store, record, access, report);
    if (!pushed) return pushed.error().wrap("cannot push " + short_image_name(record.name()));
  }
  return ok_status();
}

}  // namespace shoal::worker
