#include "containers/images/images.h"

#include <chrono>

#include "base/runtime/events.h"
#include "base/runtime/log.h"
#include "base/runtime/until.h"
#include "base/types/number.h"
#include "containers/images/archive_images.h"
#include "containers/images/image_policy.h"
#include "containers/images/registry_reader.h"
#include "containers/oci/image_limits.h"
#include "containers/oci/image_platform.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

// A task that could start waits while the registry is asked about its tag.
constexpr std::chrono::seconds kRefreshTimeout{10};
constexpr size_t kMaxCachedDocuments = 1024;
constexpr size_t kMaxCachedDocumentBytes = 64U << 10;  // A usual document has 1 to 10 kB.
constexpr std::string_view kIdPrefix = "sha256:";
constexpr size_t kShortDigestDigits = 12;

void set_platform(containers::Image& image, const std::string& platform) {
  image.set_platform(platform);
  image.set_platform_warning(platform_warning(platform));
}

containers::Image image_of(const containerd::Image& from) {
  containers::Image out;
  out.set_name(short_image_name(from.name()));
  out.set_id(record_id(from));
  out.set_digest(record_digest(from));
  out.set_created_at(parse_number<int64_t>(record_label(from, image_label::kCreated)).value_or(0));
  out.set_bytes(parse_number<uint64_t>(record_label(from, image_label::kBytes)).value_or(0));
  set_platform(out, record_label(from, image_label::kPlatform));
  return out;
}

// An image that does not say when it was built keeps the time at which it got its name.
void set_build_time(containers::Image& image, const ImageConfig& config) {
  if (const auto built = parse_until(config.created, {})) image.set_created_at(built->nanoseconds);
}

Status unpack_archived(const ArchivedImage& image, ImageWriter& writer) {
  const std::vector<std::string>& diff_ids = image.documents.config.diff_ids;
  const auto chains = chain_ids(diff_ids);
  for (size_t i = 0; i < chains.size(); ++i) {
    const BlobFile& layer = image.layers[i];
    const bool unpacked = SHOAL_TRY(writer.hold_snapshot(chains[i]));
    if (!SHOAL_TRY(writer.hold_blob(layer.blob.digest))) SHOAL_TRY(writer.store(layer));
    if (unpacked) continue;
    SHOAL_TRY(writer.unpack(layer.blob, diff_ids[i], i == 0 ? "" : chains[i - 1]));
  }
  return ok_status();
}

}  // namespace

void Images::remove_leftovers() {
  const Status removed = ImageWriter::remove_leftovers(containerd_, work_dir_);
  if (removed || stop_.stop_requested()) return;
  log::warn("images", "cannot remove unfinished loads and pulls error={}", removed.error().message);
}

Result<containers::Image> Images::name_image(ImageWriter& writer, const std::string& name,
                                             const std::string& origin,
                                             const ImageDocuments& image) {
  const containerd::Image record = SHOAL_TRY(writer.record(name, origin, image));
  SHOAL_TRY(names_.bind(record));
  return image_of(record);
}

Result<std::vector<containers::Image>> Images::load(const containers::LoadImagesRequest& request) {
  const auto writer = SHOAL_TRY(new_writer());
  const ArchiveFiles files =
      SHOAL_TRY(ArchiveFiles::extract(request.path(), writer->directory(), stop_));
  ArchivedImages archive = SHOAL_TRY(find_archived_images(files, stop_, request.platform()));
  SHOAL_TRY(check_host_policy(archive.transport));
  // No name moves until every image has proved intact.
  for (const ArchivedImage& image : archive.images) {
    for (const std::string& name : image.names) SHOAL_TRY(new_image_name(name));
    SHOAL_TRY(unpack_archived(image, *writer));
  }
  std::vector<containers::Image> out;
  for (ArchivedImage& image : archive.images) {
    const std::string& id = image.documents.manifest.config.digest;
    if (image.names.empty() && request.keep_unnamed()) {
      image.names.push_back(dangling_name(id));
    } else if (image.names.empty()) {
      const std::string tag = image.documents.digest.substr(kIdPrefix.size(), kShortDigestDigits);
      image.names.push_back(SHOAL_TRY(whole_image_name("loaded:" + tag)));
    }
    for (const std::string& name : image.names) {
      out.push_back(SHOAL_TRY(name_image(*writer, name, "", image.documents)));
    }
    emit("load", id, id);
  }
  return out;
}

Result<containers::Image> Images::import(const containers::ImportImageRequest& request) {
  ImageConfig config;
  config.env = {"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"};
  SHOAL_TRY(apply_changes(config, {request.changes().begin(), request.changes().end()}));
  if (!request.platform().empty()) config.platform = SHOAL_TRY(parse_platform(request.platform()));
  std::string name;
  if (!request.name().empty()) name = SHOAL_TRY(new_image_name(request.name()));
  SHOAL_TRY(check_host_policy("tarball"));
  const auto writer = SHOAL_TRY(new_writer());
  const BlobFile layer =
      SHOAL_TRY(copy_layer(request.path(), writer->directory() + "/layer", stop_));
  SHOAL_TRY(writer->store(layer));
  config.diff_ids.push_back(SHOAL_TRY(writer->unpack(layer.blob, "", "")));
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  config.created = to_rfc3339({std::chrono::duration_cast<Duration>(now).count()});
  const std::string config_text = render_image_config(config, request.comment());
  SHOAL_TRY(check_config_size(config_text.size()));
  ImageManifest manifest;
  manifest.config = {kConfigType, digest_of(config_text), std::ssize(config_text)};
  manifest.layers = {layer.blob};
  const ImageDocuments image =
      SHOAL_TRY(parse_image_documents(render_image_manifest(manifest), config_text));
  const std::string& id = manifest.config.digest;
  auto imported = name_image(*writer, name.empty() ? dangling_name(id) : name, "", image);
  if (imported) emit("import", id, id);
  return imported;
}

Result<ImageManifest> Images::hold_layers(const std::string& id, ImageWriter& writer) {
  const auto manifest =
      SHOAL_TRY(manifest_of(SHOAL_TRY(find_record(SHOAL_TRY(names_.list()), id))));
  SHOAL_TRY(writer.hold_blob(manifest->config.digest));
  for (const Blob& layer : manifest->layers) SHOAL_TRY(writer.hold_blob(layer.digest));
  return *manifest;
}

Result<std::string> Images::create(ImageWriter& writer, const std::string& config_text,
                                   const std::vector<BlobFile>& layers,
                                   const std::vector<std::string>& names) {
  SHOAL_TRY(check_config_size(config_text.size()));
  ImageManifest manifest{{kConfigType, digest_of(config_text), std::ssize(config_text)}, {}};
  for (const BlobFile& layer : layers) {
    Blob& blob = manifest.layers.emplace_back(layer.blob);
    // An OCI manifest cannot have Docker's media types.
    if (!blob.type.starts_with(kLayerType)) {
      blob.type = std::string(kLayerType) + (blob.type.ends_with("gzip") ? "+gzip" : "");
    }
  }
  ArchivedImage image;
  image.documents = SHOAL_TRY(parse_image_documents(render_image_manifest(manifest), config_text));
  image.layers = layers;
  SHOAL_TRY(unpack_archived(image, writer));
  const std::string& id = manifest.config.digest;
  if (names.empty()) SHOAL_TRY(name_image(writer, dangling_name(id), "", image.documents));
  for (const std::string& name : names) {
    SHOAL_TRY(name_image(writer, SHOAL_TRY(new_tag_name(name)), "", image.documents));
  }
  emit("create", id, id);
  for (const std::string& name : names) {
    emit("tag", id, short_image_name(SHOAL_TRY(new_tag_name(name))));
  }
  return id;
}

Result<std::string> new_tag_name(const std::string& text) {
  std::string whole = SHOAL_TRY(new_image_name(text));
  if (whole.find('@') == std::string::npos) return whole;
  return invalid_argument("refusing to create a tag with a digest reference: use NAME[:TAG]");
}

Status Images::tag(const std::string& reference, const std::string& name) {
  const std::string whole = SHOAL_TRY(new_tag_name(name));
  const std::string id = SHOAL_TRY(names_.tag(reference, whole));
  emit("tag", id, short_image_name(whole));
  return ok_status();
}

Result<containers::Image> Images::pull(const containers::PullImageRequest& request,
                                       const PullReport& report, const std::stop_token& cancel) {
  const ImageReference image = SHOAL_TRY(parse_image_reference(request.name()));
  const std::string name = SHOAL_TRY(new_image_name(
      image.repository + (image.digest.empty() ? ":" + image.tag : "@" + image.digest)));
  std::stop_source stop;
  const std::stop_callback on_shutdown(stop_, [&stop] { stop.request_stop(); });
  const std::stop_callback on_cancel(cancel, [&stop] { stop.request_stop(); });
  const PullReport report_if_wanted = [&report](const containers::PullProgress& progress) {
    if (report) report(progress);
  };
  std::unique_lock lock(mutex_);
  if (!pull_ended_.wait(lock, stop.get_token(), [&] { return !pulling_.contains(name); })) {
    return unavailable("shoald is stopping: try again when it runs");
  }
  pulling_.insert(name);
  lock.unlock();
  const auto done = pull_as(name, request, report_if_wanted, stop.get_token());
  lock.lock();
  pulling_.erase(name);
  lock.unlock();
  pull_ended_.notify_all();
  if (!done) return done.error().wrap("cannot pull " + short_image_name(name));
  emit_transfer("pull", name, done->image().id());
  report_if_wanted(*done);
  return done->image();
}

Result<containers::PullProgress> Images::pull_as(const std::string& name,
                                                 const containers::PullImageRequest& request,
                                                 const PullReport& report,
                                                 const std::stop_token& stop) {
  RegistryAccess access{.auth = request.auth(), .insecure = request.insecure(), .stop = stop};
  if (!request.platform().empty()) access.platform = SHOAL_TRY(parse_platform(request.platform()));
  const auto writer = SHOAL_TRY(new_writer());
  const ImageDocuments image = SHOAL_TRY(pull_layers(*this, access, name, *writer, report));
  containers::PullProgress done;
  done.set_step(containers::PullProgress::DONE);
  const auto before = find(name);
  done.set_up_to_date(before && before->image.id() == image.manifest.config.digest);
  const char* const origin = registry_origin(name, request.insecure());
  *done.mutable_image() = SHOAL_TRY(name_image(*writer, name, origin, image));
  return done;
}

Status Images::refresh(const Found& image) {
  if (!image.pulled_by) return ok_status();
  const containers::PullImageRequest& request = *image.pulled_by;
  if (request.name().find('@') != std::string::npos) return ok_status();
  const RegistryAccess access{request.auth(), request.insecure(), kRefreshTimeout, stop_};
  const Blob target = SHOAL_TRY(describe_target(registries_, request.name(), access));
  if (target.digest != image.image.digest()) SHOAL_TRY(pull(request));
  return ok_status();
}

template <typename Document>
Result<std::shared_ptr<const Document>> Images::read_cached(
    Cache<Document>& cache, const std::string& digest,
    Result<Document> (*parse)(std::string_view)) {
  {
    const std::lock_guard lock(mutex_);
    const auto known = cache.find(digest);
    if (known != cache.end()) return known->second;
  }
  const std::string text = SHOAL_TRY(containerd_.read_blob({"", digest, 0}));
  auto document = std::make_shared<const Document>(SHOAL_TRY(parse(text)));
  if (text.size() > kMaxCachedDocumentBytes) return document;
  const std::lock_guard lock(mutex_);
  if (cache.size() >= kMaxCachedDocuments) cache.clear();
  cache[digest] = document;
  return document;
}

Result<std::shared_ptr<const ImageConfig>> Images::config_of(const std::string& id) {
  return read_cached(configs_, id, parse_image_config);
}

Result<std::shared_ptr<const ImageManifest>> Images::manifest_of(const containerd::Image& record) {
  return read_cached(manifests_, record.target().digest(), parse_image_manifest);
}

events::Attributes Images::event_attributes(const std::string& id, const std::string& name) {
  events::Attributes attributes;
  if (const auto config = config_of(id)) attributes = (*config)->labels;
  attributes["name"] = name;
  return attributes;
}

void Images::emit(const char* action, const std::string& id, const std::string& name) {
  events::emit("image", action, id, event_attributes(id, name));
}

void Images::emit_transfer(const char* action, const std::string& whole_name,
                           const std::string& id) {
  const auto name = parse_image_reference(whole_name);
  events::emit("image", action, short_image_name(whole_name),
               event_attributes(id, short_image_name(name ? name->repository : whole_name)));
}

Result<Images::Found> Images::find(const std::string& reference) {
  const ImageRecords all = SHOAL_TRY(names_.list());
  const containerd::Image found = SHOAL_TRY(find_record(all, reference));
  Found out;
  out.image = image_of(found);
  out.snapshot = record_label(found, image_label::kSnapshot);
  out.received = is_received(found);
  if (const std::string origin = record_label(found, image_label::kOrigin); !origin.empty()) {
    // If a digest matched a tagged image, pulling the tag again would replace what was asked for.
    const bool by_digest = reference.find('@') != std::string::npos;
    out.pulled_by.emplace().set_name(by_digest ? reference : found.name());
    out.pulled_by->set_insecure(origin == image_label::kFromInsecureRegistry);
  }
  out.config = SHOAL_TRY(config_of(out.image.id()));
  set_platform(out.image, platform_text(out.config->platform));
  set_build_time(out.image, *out.config);
  return out;
}

Result<std::vector<containers::Image>> Images::list() {
  std::vector<containers::Image> out;
  const ImageRecords all = SHOAL_TRY(names_.list());
  for (const containerd::Image& record : all) {
    if (is_earlier_digest(all, record)) continue;
    containers::Image& image = out.emplace_back(image_of(record));
    if (const auto config = config_of(image.id())) set_build_time(image, **config);
  }
  return out;
}

}  // namespace shoal::worker
