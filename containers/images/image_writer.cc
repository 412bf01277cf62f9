#include "containers/images/image_writer.h"

#include <fcntl.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/unique_fd.h"
#include "containers/images/image_root.h"
#include "containers/oci/image_platform.h"

namespace shoal::worker {
namespace {

constexpr std::string_view kLeasePrefix = "shoal-";
// containerd drops a lease after this time, in case no daemon ever starts again.
constexpr std::chrono::hours kLeaseLifetime{24};
constexpr char kDockerManifestType[] = "application/vnd.docker.distribution.manifest.v2+json";

constexpr Method<containerd::ListLeasesRequest, containerd::ListLeasesResponse> kListImageLeases{
    "/containerd.services.leases.v1.Leases/List"};
constexpr Method<containerd::AddLeaseResourceRequest> kAddToLease{
    "/containerd.services.leases.v1.Leases/AddResource"};
constexpr Method<containerd::ContentInfoRequest, containerd::ContentInfoResponse> kContentInfo{
    "/containerd.services.content.v1.Content/Info"};
constexpr Method<containerd::DiffRequest, containerd::DiffResponse> kComputeDiff{
    "/containerd.services.diff.v1.Diff/Diff"};

// `directories` are separated by colons, the topmost first. An overlay needs at least two.
containerd::Mount read_only_layers(const std::string& directories) {
  containerd::Mount mount;
  const bool is_overlay = directories.find(':') != std::string::npos;
  mount.set_type(is_overlay ? "overlay" : "bind");
  mount.set_source(is_overlay ? "overlay" : directories);
  mount.add_options(is_overlay ? "lowerdir=" + directories : "rbind");
  mount.add_options("ro");
  return mount;
}

int64_t nanoseconds_since_epoch() {
  return std::chrono::duration_cast<Duration>(std::chrono::system_clock::now().time_since_epoch())
      .count();
}

// Every name that this process generates starts with this prefix.
const std::string& process_prefix() {
  static const std::string prefix = std::to_string(nanoseconds_since_epoch()) + "-";
  return prefix;
}

std::string unique_work_name() {
  static std::atomic<uint64_t> number{0};
  return process_prefix() + std::to_string(++number);
}

bool is_leftover(std::string_view name) {
  return name.find_first_not_of("0123456789-") == name.npos && !name.starts_with(process_prefix());
}

containerd::Descriptor to_descriptor(const Blob& blob) {
  containerd::Descriptor out;
  out.set_media_type(blob.type);
  out.set_digest(blob.digest);
  out.set_size(blob.size);
  return out;
}

template <typename Response>
Result<bool> was_found(const Result<Response>& answer) {
  if (answer || answer.error().code == ErrorClass::kNotFound) return answer.ok();
  return answer.error();
}

}  // namespace

Result<std::unique_ptr<ImageWriter>> ImageWriter::create(Containerd& containerd,
                                                         const std::string& parent) {
  const std::string name = unique_work_name();
  containerd::CreateLeaseRequest request;
  request.set_id(std::string(kLeasePrefix) + name);
  (*request.mutable_labels())["containerd.io/gc.expire"] =
      to_rfc3339({nanoseconds_since_epoch() + Duration(kLeaseLifetime).count()});
  SHOAL_TRY(containerd.call(kCreateLease, request));
  auto writer = std::make_unique<ImageWriter>(containerd, request.id(), parent + "/" + name);
  SHOAL_TRY(make_directories(writer->directory()));
  return writer;
}

ImageWriter::~ImageWriter() {
  std::error_code ignored;
  std::filesystem::remove_all(directory_, ignored);
  containerd::DeleteLeaseRequest request;
  request.set_id(lease_);
  // If this fails, the lease expires or the next start removes it.
  (void)containerd_.call(kDeleteLease, request);
}

Status ImageWriter::remove_leftovers(Containerd& containerd, const std::string& parent) {
  std::error_code error;
  std::error_code ignored;
  for (std::filesystem::directory_iterator each(parent, error), end; !error && each != end;
       each.increment(error)) {
    if (is_leftover(each->path().filename().string())) {
      std::filesystem::remove_all(each->path(), ignored);
    }
  }
  const auto list = SHOAL_TRY(containerd.call(kListImageLeases, containerd::ListLeasesRequest()));
  for (const auto& lease : list.leases()) {
    const std::string& id = lease.id();
    if (!id.starts_with(kLeasePrefix) || !is_leftover(id.substr(kLeasePrefix.size()))) continue;
    containerd::DeleteLeaseRequest request;
    request.set_id(id);
    request.set_sync(true);
    SHOAL_TRY(was_found(containerd.call(kDeleteLease, request)));
    log::info("images", "removed an unfinished load or pull lease={}", id);
  }
  return ok_status();
}

Status ImageWriter::add_to_lease(const std::string& type, const std::string& id) {
  containerd::AddLeaseResourceRequest request;
  request.set_id(lease_);
  request.mutable_resource()->set_type(type);
  request.mutable_resource()->set_id(id);
  SHOAL_TRY(call(kAddToLease, request));
  return ok_status();
}

// A lease may name an object that does not exist. Leasing before looking leaves no gap for the
// garbage collector.
Result<bool> ImageWriter::hold_snapshot(const std::string& chain_id) {
  SHOAL_TRY(add_to_lease(std::string("snapshots/") + kSnapshotter, chain_id));
  containerd::StatSnapshotRequest request;
  request.set_snapshotter(kSnapshotter);
  request.set_key(chain_id);
  return was_found(call(kStatSnapshot, request));
}

Result<bool> ImageWriter::hold_blob(const std::string& digest) {
  SHOAL_TRY(add_to_lease("content", digest));
  return was_found(stored_size(digest));
}

Result<int64_t> ImageWriter::stored_size(const std::string& digest) {
  containerd::ContentInfoRequest request;
  request.set_digest(digest);
  return SHOAL_TRY(call(kContentInfo, request)).info().size();
}

Status ImageWriter::store(const BlobFile& file) {
  const UniqueFd input(open(file.path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!input.valid()) {
    return data_loss("cannot read the layer " + file.blob.digest + ": " + std::strerror(errno));
  }
  return containerd_.write_blob(file.blob, input.get(), {}, lease_);
}

// The container may have its upper directory mounted, so that becomes a read-only layer here.
Result<Blob> ImageWriter::store_changes(const std::vector<containerd::Mount>& rootfs) {
  if (rootfs.size() != 1) return internal_error("containerd returned no overlay for the container");
  // A container of an image without layers has a bind mount instead of an overlay.
  std::string upper = rootfs[0].source();
  std::string lower;
  for (const std::string& option : rootfs[0].options()) {
    if (option.starts_with("upperdir=")) upper = option.substr(option.find('=') + 1);
    if (option.starts_with("lowerdir=")) lower = option.substr(option.find('=') + 1);
  }
  // A layer on top of both sides keeps /.dockerenv out of the image. It goes with the snapshot.
  const std::string mask = std::filesystem::path(upper).replace_filename("shoal-mask");
  if (std::error_code absent; !std::filesystem::exists(mask + kDockerEnvFile, absent)) {
    SHOAL_TRY(make_directories(mask));
    SHOAL_TRY(write_file_atomic(mask + kDockerEnvFile, "", 0600, Outlives::kProcess));
  }
  if (!lower.empty()) lower = ":" + lower;
  containerd::DiffRequest request;
  request.set_media_type(kLayerType);
  *request.add_left() = read_only_layers(mask + lower);
  *request.add_right() = read_only_layers(mask + ":" + upper + lower);
  const auto diff = call(kComputeDiff, request, Containerd::kUnpackTime);
  if (!diff) return diff.error().wrap("cannot read the container's changes");
  return Blob{kLayerType, diff->diff().digest(), diff->diff().size()};
}

Result<std::string> ImageWriter::unpack(const Blob& layer, const std::string& expected_diff_id,
                                        const std::string& parent) {
  containerd::PrepareSnapshotRequest prepare;
  prepare.set_snapshotter(kSnapshotter);
  prepare.set_key("unpack-" + unique_work_name());
  prepare.set_parent(parent);
  const auto prepared = SHOAL_TRY(call(kPrepareSnapshot, prepare));
  containerd::ApplyRequest apply;
  *apply.mutable_diff() = to_descriptor(layer);
  // Manifests often name the wrong compression. For this type containerd detects it, as Docker
  // does.
  apply.mutable_diff()->set_media_type("application/vnd.docker.image.rootfs.diff.tar");
  *apply.mutable_mounts() = prepared.mounts();
  auto diff_id = apply_and_commit(apply, prepare, expected_diff_id);
  // The active snapshot is still there unless it was committed. If this fails, it goes with the
  // lease.
  containerd::RemoveSnapshotRequest remove;
  remove.set_snapshotter(kSnapshotter);
  remove.set_key(prepare.key());
  (void)call(kRemoveSnapshot, remove);
  return diff_id;
}

Result<std::string> ImageWriter::apply_and_commit(
    const containerd::ApplyRequest& apply, const containerd::PrepareSnapshotRequest& snapshot,
    const std::string& expected_diff_id) {
  const auto applied = call(kApplyDiff, apply, Containerd::kUnpackTime);
  if (!applied) return applied.error().wrap("cannot unpack the layer " + apply.diff().digest());
  const std::string& diff_id = applied->applied().digest();
  if (!expected_diff_id.empty() && diff_id != expected_diff_id) {
    return data_loss("the image is damaged: a layer unpacks to " + diff_id + ", not to " +
                     expected_diff_id);
  }
  containerd::CommitSnapshotRequest commit;
  commit.set_snapshotter(kSnapshotter);
  commit.set_key(snapshot.key());
  commit.set_name(snapshot.parent().empty() ? diff_id
                                            : digest_of(snapshot.parent() + " " + diff_id));
  // Another writer may commit the same layer at any time.
  if (SHOAL_TRY(hold_snapshot(commit.name()))) return diff_id;
  const auto committed = call(kCommitSnapshot, commit);
  if (committed || committed.error().code == ErrorClass::kAlreadyExists) return diff_id;
  return committed.error();
}

Result<containerd::Image> ImageWriter::record(const std::string& name, const std::string& origin,
                                              const ImageDocuments& image) {
  const ImageManifest& manifest = image.manifest;
  const auto chains = chain_ids(image.config.diff_ids);
  const std::string snapshot = chains.empty() ? "" : chains.back();
  std::map<std::string, std::string> labels;
  if (!snapshot.empty()) {
    labels[std::string("containerd.io/gc.ref.snapshot.") + kSnapshotter] = snapshot;
  }
  SHOAL_TRY(containerd_.write_blob(manifest.config, image.config_text, labels, lease_));
  labels = {{"containerd.io/gc.ref.content.config", manifest.config.digest}};
  int64_t bytes = manifest.config.size;
  for (size_t i = 0; i < manifest.layers.size(); ++i) {
    labels["containerd.io/gc.ref.content.l." + std::to_string(i)] = manifest.layers[i].digest;
    bytes += manifest.layers[i].size;
  }
  const Blob target{manifest.config.type == kConfigType ? kManifestType : kDockerManifestType,
                    digest_of(image.manifest_text), std::ssize(image.manifest_text)};
  SHOAL_TRY(containerd_.write_blob(target, image.manifest_text, labels, lease_));

  containerd::Image stored;
  stored.set_name(name);
  *stored.mutable_target() = to_descriptor(target);
  auto& own = *stored.mutable_labels();
  own[image_label::kConfig] = manifest.config.digest;
  own[image_label::kSnapshot] = snapshot;
  own[image_label::kCreated] = std::to_string(nanoseconds_since_epoch());
  own[image_label::kBytes] = std::to_string(bytes);
  own[image_label::kDigest] = image.digest;
  own[image_label::kPlatform] = platform_text(image.config.platform);
  if (!origin.empty()) own[image_label::kOrigin] = origin;
  return stored;
}

}  // namespace shoal::worker
