#include "worker/runtime/images.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>

#include "base/codec/json.h"
#include "base/codec/text.h"
#include "base/crypto/crypto.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/unique_fd.h"
#include "model/container/image_name.h"
#include "worker/runtime/program.h"

namespace shoal::worker {
namespace {

namespace fs = std::filesystem;
namespace json = boost::json;

constexpr std::chrono::minutes kTransferTime{60};
// For a registry to say what a tag is, while a task waits that could start.
constexpr std::chrono::seconds kAskTime{10};
constexpr size_t kPiece = 1U << 20;
constexpr size_t kMostConfigs = 1024;
constexpr size_t kShortestId = 4;
constexpr char kManifestFile[] = "/manifest.json";
constexpr char kDockerManifestType[] = "application/vnd.docker.distribution.manifest.v2+json";
constexpr char kConfigLabel[] = "shoal.config";
constexpr char kSnapshotLabel[] = "shoal.snapshot";
constexpr char kCreatedLabel[] = "shoal.created";
constexpr char kOriginLabel[] = "shoal.origin";
constexpr char kRegistry[] = "registry";
constexpr char kInsecureRegistry[] = "insecure-registry";
constexpr char kBytesLabel[] = "shoal.bytes";

int64_t wall_now() {
  return std::chrono::duration_cast<Duration>(std::chrono::system_clock::now().time_since_epoch())
      .count();
}

// For names that no other call has at the same time, nor had a daemon before this one.
std::string unique_name() {
  static std::atomic<uint64_t> number{0};
  return std::to_string(wall_now()) + "-" + std::to_string(++number);
}

// A directory that goes with its owner.
class WorkDirectory {
 public:
  static Result<WorkDirectory> make(const std::string& parent) {
    SHOAL_TRY(make_directories(parent));
    WorkDirectory out(parent + "/" + unique_name());
    SHOAL_TRY(make_directories(out.path_));
    return out;
  }
  WorkDirectory(WorkDirectory&& other) noexcept : path_(std::exchange(other.path_, "")) {}
  WorkDirectory& operator=(WorkDirectory&&) = delete;
  ~WorkDirectory() {
    std::error_code ignored;
    if (!path_.empty()) fs::remove_all(path_, ignored);
  }
  const std::string& path() const { return path_; }

 private:
  explicit WorkDirectory(std::string path) : path_(std::move(path)) {}
  std::string path_;
};

Error file_error(const std::string& what) {
  return invalid_argument(what + ": " + std::strerror(errno));
}

// Programs look at a file several times: what comes by a pipe is written to one first.
Result<std::string> as_file(const std::string& path, const WorkDirectory& directory) {
  const UniqueFd from(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat found {};
  if (!from.valid() || fstat(from.get(), &found) != 0) return file_error("cannot open " + path);
  if (S_ISREG(found.st_mode)) return path;
  if (S_ISDIR(found.st_mode)) return invalid_argument(path + " is a directory: give an archive");
  const std::string spool = directory.path() + "/archive";
  const UniqueFd to(open(spool.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  std::vector<char> piece(kPiece);
  while (true) {
    const ssize_t size = read(from.get(), piece.data(), piece.size());
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return file_error("cannot read the archive");
    if (size == 0) return spool;
    if (write(to.get(), piece.data(), static_cast<size_t>(size)) != size) {
      return file_error("cannot write " + spool);
    }
  }
}

struct Archive {
  Blob blob;
  UniqueFd file;
};

// A tar of a root file system as a layer.
Result<Archive> open_layer(const std::string& path) {
  Archive out;
  out.file = UniqueFd(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!out.file.valid()) return file_error("cannot open " + path);
  crypto::Sha256Hasher hasher;
  std::vector<uint8_t> piece(kPiece);
  std::string magic;
  while (true) {
    const ssize_t size = read(out.file.get(), piece.data(), piece.size());
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return file_error("cannot read " + path);
    if (size == 0) break;
    if (magic.empty()) magic.assign(piece.begin(), piece.begin() + std::min<ssize_t>(size, 6));
    hasher.add({piece.data(), static_cast<size_t>(size)});
    out.blob.size += size;
  }
  if (magic.empty()) return invalid_argument("the archive is empty");
  if (magic.starts_with("\xfd"
                        "7zXZ") ||
      magic.starts_with("BZh")) {
    return invalid_argument(
        "the archive is packed by xz or bzip2: give a tar, or one by gzip or zstd");
  }
  out.blob.type = kLayerType;
  if (magic.starts_with("\x1f\x8b")) out.blob.type += "+gzip";
  if (magic.starts_with("\x28\xb5\x2f\xfd")) out.blob.type += "+zstd";
  out.blob.digest = "sha256:" + to_hex(hasher.finish());
  if (lseek(out.file.get(), 0, SEEK_SET) != 0) return file_error("cannot read " + path);
  return out;
}

// skopeo copies an image to "dir:": manifest.json, and each blob under its digest. To "oci:" it
// would convert one of Docker's, which loses its health check and its id.
std::string path_of(const std::string& layout, const Blob& blob) {
  return layout + "/" + blob.digest.substr(blob.digest.find(':') + 1);
}

// A document of a layout, which is what its digest says.
Result<std::string> read_document(const std::string& layout, const Blob& blob) {
  std::string text = SHOAL_TRY(read_file(path_of(layout, blob)));
  if (digest_of(text) == blob.digest) return text;
  return data_loss("the image is damaged: " + blob.digest + " has another content");
}

containerd::Descriptor descriptor_of(const Blob& blob) {
  containerd::Descriptor out;
  out.set_media_type(blob.type);
  out.set_digest(blob.digest);
  out.set_size(blob.size);
  return out;
}

containers::Image image_of(const containerd::Image& from) {
  const auto label = [&](const char* name) {
    const auto found = from.labels().find(name);
    return found == from.labels().end() ? std::string() : found->second;
  };
  containers::Image out;
  out.set_name(short_image_name(from.name()));
  out.set_id(label(kConfigLabel));
  out.set_digest(from.target().digest());
  out.set_created_at(strtoll(label(kCreatedLabel).c_str(), nullptr, 10));
  out.set_bytes(strtoull(label(kBytesLabel).c_str(), nullptr, 10));
  return out;
}

// One image of an archive of `docker save`: where skopeo finds it, and its names.
struct Saved {
  std::string source;
  std::vector<std::string> names;
};

Result<std::vector<Saved>> saved_images(const std::string& manifest, const std::string& path) {
  const auto list = parse_json(manifest);
  if (!list || !list->is_array()) return invalid_argument("the archive's manifest.json is no list");
  std::vector<Saved> out;
  for (const json::value& each : list->get_array()) {
    Saved saved{"docker-archive:" + path + ":@" + std::to_string(out.size()), {}};
    const json::value* names =
        each.is_object() ? find_json(each.get_object(), "RepoTags") : nullptr;
    if (names != nullptr && names->is_array()) {
      for (const json::value& name : names->get_array()) {
        if (name.is_string()) saved.names.emplace_back(name.get_string());
      }
    }
    out.push_back(std::move(saved));
  }
  return out;
}

}  // namespace

// Keeps what is half there from containerd's garbage collector, for a day at most.
class Images::Lease {
 public:
  static Result<Lease> take(Containerd& containerd) {
    containerd::CreateLeaseRequest request;
    request.set_id("shoal-" + unique_name());
    const int64_t end = wall_now() + Duration(std::chrono::hours(24)).count();
    (*request.mutable_labels())["containerd.io/gc.expire"] = to_rfc3339({end});
    SHOAL_TRY(containerd.call(kCreateLease, request));
    return Lease(containerd, request.id());
  }
  Lease(Lease&& other) noexcept
      : containerd_(other.containerd_), id_(std::exchange(other.id_, "")) {}
  Lease& operator=(Lease&&) = delete;
  ~Lease() {
    if (id_.empty()) return;
    containerd::DeleteLeaseRequest request;
    request.set_id(id_);
    (void)containerd_.call(kDeleteLease, request);  // else it ends by itself
  }
  const std::string& id() const { return id_; }

 private:
  Lease(Containerd& containerd, std::string id) : containerd_(containerd), id_(std::move(id)) {}
  Containerd& containerd_;
  std::string id_;
};

Result<std::string> Images::run(std::vector<std::string> arguments) const {
  return run_program(arguments, kTransferTime, stop_);
}

Result<std::string> Images::unpack(const Layer& layer, const std::string& lease) {
  const auto chain_of = [&](const std::string& diff_id) {
    return layer.parent.empty() ? diff_id : digest_of(layer.parent + " " + diff_id);
  };
  if (!layer.diff_id.empty()) {
    containerd::StatSnapshotRequest known;
    known.set_snapshotter(kSnapshotter);
    known.set_key(chain_of(layer.diff_id));
    if (containerd_.call(kStatSnapshot, known, Containerd::kCallTime, lease)) return layer.diff_id;
  }
  containerd::PrepareSnapshotRequest prepare;
  prepare.set_snapshotter(kSnapshotter);
  prepare.set_key("unpack-" + unique_name());
  prepare.set_parent(layer.parent);
  const auto prepared =
      SHOAL_TRY(containerd_.call(kPrepareSnapshot, prepare, Containerd::kCallTime, lease));
  const auto give_up = [&] {
    containerd::RemoveSnapshotRequest remove;
    remove.set_snapshotter(kSnapshotter);
    remove.set_key(prepare.key());
    (void)containerd_.call(kRemoveSnapshot, remove);  // else it goes with the lease
  };
  containerd::ApplyRequest apply;
  *apply.mutable_diff() = descriptor_of(layer.blob);
  *apply.mutable_mounts() = prepared.mounts();
  const auto applied = containerd_.call(kApplyDiff, apply, Containerd::kUnpackTime, lease);
  if (!applied) {
    give_up();
    return applied.error().wrap("a layer cannot be unpacked");
  }
  const std::string& diff_id = applied->applied().digest();
  if (!layer.diff_id.empty() && diff_id != layer.diff_id) {
    give_up();
    return data_loss("the image is damaged: a layer unpacks to " + diff_id + ", not to " +
                     layer.diff_id);
  }
  containerd::CommitSnapshotRequest commit;
  commit.set_snapshotter(kSnapshotter);
  commit.set_key(prepare.key());
  commit.set_name(chain_of(diff_id));
  const auto committed = containerd_.call(kCommitSnapshot, commit, Containerd::kCallTime, lease);
  if (committed) return diff_id;
  give_up();
  // Somebody else was quicker.
  if (committed.error().code == ErrorClass::kAlreadyExists) return diff_id;
  return committed.error();
}

Result<containers::Image> Images::record(const std::string& name, const std::string& origin,
                                         const ImageManifest& manifest,
                                         const std::string& manifest_text,
                                         const std::string& config_text, const std::string& lease) {
  const ImageConfig config = SHOAL_TRY(parse_image_config(config_text));
  const auto chains = chain_ids(config.diff_ids);
  const std::string snapshot = chains.empty() ? "" : chains.back();
  std::map<std::string, std::string> labels;
  if (!snapshot.empty()) {
    labels["containerd.io/gc.ref.snapshot." + std::string(kSnapshotter)] = snapshot;
  }
  SHOAL_TRY(containerd_.write_blob(manifest.config, config_text, labels, lease));
  labels = {{"containerd.io/gc.ref.content.config", manifest.config.digest}};
  int64_t bytes = manifest.config.size;
  for (size_t i = 0; i < manifest.layers.size(); ++i) {
    labels["containerd.io/gc.ref.content.l." + std::to_string(i)] = manifest.layers[i].digest;
    bytes += manifest.layers[i].size;
  }
  const Blob target{manifest.config.type == kConfigType ? kManifestType : kDockerManifestType,
                    digest_of(manifest_text), static_cast<int64_t>(manifest_text.size())};
  SHOAL_TRY(containerd_.write_blob(target, manifest_text, labels, lease));

  containerd::CreateImageRequest create;
  containerd::Image& image = *create.mutable_image();
  image.set_name(name);
  *image.mutable_target() = descriptor_of(target);
  (*image.mutable_labels())[kConfigLabel] = manifest.config.digest;
  (*image.mutable_labels())[kSnapshotLabel] = snapshot;
  (*image.mutable_labels())[kCreatedLabel] = std::to_string(wall_now());
  if (!origin.empty()) (*image.mutable_labels())[kOriginLabel] = origin;
  (*image.mutable_labels())[kBytesLabel] = std::to_string(bytes);
  const auto created = containerd_.call(kCreateImage, create, Containerd::kCallTime, lease);
  if (created) return image_of(image);
  if (created.error().code != ErrorClass::kAlreadyExists) return created.error();
  containerd::UpdateImageRequest update;
  *update.mutable_image() = image;
  SHOAL_TRY(containerd_.call(kUpdateImage, update, Containerd::kCallTime, lease));
  return image_of(image);
}

Result<containers::Image> Images::load_layout(const std::string& directory, const std::string& name,
                                              const std::string& origin) {
  const std::string manifest_text = SHOAL_TRY(read_file(directory + kManifestFile));
  const ImageManifest manifest = SHOAL_TRY(parse_image_manifest(manifest_text));
  const std::string config_text = SHOAL_TRY(read_document(directory, manifest.config));
  const ImageConfig config = SHOAL_TRY(parse_image_config(config_text));
  if (config.diff_ids.size() != manifest.layers.size()) {
    return invalid_argument("the image's manifest and configuration name different layers");
  }
  const Lease lease = SHOAL_TRY(Lease::take(containerd_));
  const auto chains = chain_ids(config.diff_ids);
  for (size_t i = 0; i < manifest.layers.size(); ++i) {
    const std::string path = path_of(directory, manifest.layers[i]);
    const UniqueFd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file.valid()) return data_loss("the image lacks its layer " + manifest.layers[i].digest);
    SHOAL_TRY(containerd_.write_blob(manifest.layers[i], file.get(), {}, lease.id()));
    SHOAL_TRY(
        unpack({manifest.layers[i], config.diff_ids[i], i == 0 ? "" : chains[i - 1]}, lease.id()));
  }
  return record(name, origin, manifest, manifest_text, config_text, lease.id());
}

Result<std::vector<containers::Image>> Images::load(const std::string& path) {
  const WorkDirectory work = SHOAL_TRY(WorkDirectory::make(work_dir_));
  const std::string file = SHOAL_TRY(as_file(path, work));
  const auto manifest = run({"tar", "-xOf", file, "manifest.json"});
  std::vector<Saved> saved;
  if (manifest) {
    saved = SHOAL_TRY(saved_images(*manifest, file));
  } else {
    saved.push_back({"oci-archive:" + file, {}});
  }
  std::vector<containers::Image> out;
  for (const Saved& each : saved) {
    const std::string layout = work.path() + "/" + std::to_string(out.size());
    const auto copied =
        run({"skopeo", "--insecure-policy", "copy", "--quiet", each.source, "dir:" + layout});
    if (!copied) {
      if (copied.error().code != ErrorClass::kInternal) return copied.error();
      return invalid_argument("this is no archive of images (" + copied.error().message +
                              "): `shoal import` takes a root file system");
    }
    std::vector<std::string> names = each.names;
    if (names.empty()) {
      // Docker keeps such an image without a name; here it has one, by which it can be removed.
      const std::string digest = digest_of(SHOAL_TRY(read_file(layout + kManifestFile)));
      names.push_back("loaded:" + digest.substr(7, 12));
    }
    for (const std::string& name : names) {
      out.push_back(SHOAL_TRY(load_layout(layout, SHOAL_TRY(whole_image_name(name)), "")));
    }
  }
  return out;
}

Result<containers::Image> Images::import(const containers::ImportImageRequest& request) {
  ImageConfig config;
  config.env = {"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"};
  for (const std::string& change : request.changes()) SHOAL_TRY(apply_change(config, change));
  const std::string name = SHOAL_TRY(whole_image_name(request.name()));
  const WorkDirectory work = SHOAL_TRY(WorkDirectory::make(work_dir_));
  const Archive archive = SHOAL_TRY(open_layer(SHOAL_TRY(as_file(request.path(), work))));
  const Lease lease = SHOAL_TRY(Lease::take(containerd_));
  SHOAL_TRY(containerd_.write_blob(archive.blob, archive.file.get(), {}, lease.id()));
  config.diff_ids = {SHOAL_TRY(unpack({archive.blob, "", ""}, lease.id()))};
  config.created = to_rfc3339({wall_now()});
  const std::string config_text = render_image_config(config);
  ImageManifest manifest;
  manifest.config = {kConfigType, digest_of(config_text), static_cast<int64_t>(config_text.size())};
  manifest.layers = {archive.blob};
  return record(name, "", manifest, render_image_manifest(manifest), config_text, lease.id());
}

Result<containers::Image> Images::pull(const containers::PullImageRequest& request) {
  const std::string name = SHOAL_TRY(whole_image_name(request.name()));
  const WorkDirectory work = SHOAL_TRY(WorkDirectory::make(work_dir_));
  std::vector<std::string> command = {"skopeo", "--insecure-policy", "copy", "--quiet"};
  // As Docker: a registry on this host needs no certificate.
  const bool insecure = request.insecure() || is_of_local_registry(name);
  if (insecure) command.emplace_back("--src-tls-verify=false");
  // skopeo takes a tag or a digest, and the digest says more.
  std::string source = name;
  if (const size_t at = name.find('@'); at != name.npos) {
    const size_t colon = name.rfind(':', at);
    const bool tagged = colon != name.npos && name.find('/', colon) > at;
    source = name.substr(0, tagged ? colon : at) + name.substr(at);
  }
  command.push_back("docker://" + source);
  command.push_back("dir:" + work.path() + "/0");
  const auto copied = run(std::move(command));
  if (!copied) {
    if (copied.error().code != ErrorClass::kInternal) return copied.error();
    return not_found("cannot pull " + short_image_name(name) + ": " + copied.error().message);
  }
  return load_layout(work.path() + "/0", name, insecure ? kInsecureRegistry : kRegistry);
}

Status Images::refresh(const Found& image) {
  if (!image.pulled_by) return ok_status();
  const std::string& name = image.pulled_by->name();
  if (name.find('@') != name.npos) return ok_status();
  std::vector<std::string> command = {"skopeo", "inspect", "--config", "--raw", "docker://" + name};
  if (image.pulled_by->insecure()) command.insert(command.end() - 1, "--tls-verify=false");
  const std::string config = SHOAL_TRY(run_program(command, kAskTime, stop_));
  if (digest_of(config) != image.image.id()) SHOAL_TRY(pull(*image.pulled_by));
  return ok_status();
}

Result<std::shared_ptr<const ImageConfig>> Images::config_of(const std::string& digest) {
  {
    const std::lock_guard lock(mutex_);
    const auto known = configs_.find(digest);
    if (known != configs_.end()) return known->second;
  }
  const std::string text = SHOAL_TRY(containerd_.read_blob({kConfigType, digest, 0}));
  auto config = std::make_shared<const ImageConfig>(SHOAL_TRY(parse_image_config(text)));
  const std::lock_guard lock(mutex_);
  if (configs_.size() >= kMostConfigs) configs_.clear();
  configs_[digest] = config;
  return std::shared_ptr<const ImageConfig>(std::move(config));
}

Result<Images::Found> Images::find(const std::string& reference) {
  const auto name = whole_image_name(reference);
  const auto response = SHOAL_TRY(containerd_.call(kListImages, containerd::ListImagesRequest()));
  const containerd::Image* found = nullptr;
  const std::string id = reference.starts_with("sha256:") ? reference : "sha256:" + reference;
  const bool may_be_id = id.size() >= kShortestId + 7;
  for (const containerd::Image& image : response.images()) {
    if (name && image.name() == *name) {
      found = &image;
      break;
    }
    const auto label = image.labels().find(kConfigLabel);
    if (may_be_id && label != image.labels().end() && label->second.starts_with(id)) found = &image;
  }
  if (found == nullptr) {
    if (!name) return name.error();
    return not_found("No such image: " + short_image_name(*name) +
                     ": `shoal pull`, `shoal load` or `shoal import` brings one");
  }
  Found out;
  out.image = image_of(*found);
  const auto snapshot = found->labels().find(kSnapshotLabel);
  if (snapshot == found->labels().end() || out.image.id().empty()) {
    return conflict("image " + out.image.name() +
                    " was not brought by Shoal: `shoal load` or `shoal pull` it");
  }
  out.snapshot = snapshot->second;
  if (const auto origin = found->labels().find(kOriginLabel); origin != found->labels().end()) {
    out.pulled_by.emplace().set_name(found->name());
    out.pulled_by->set_insecure(origin->second == kInsecureRegistry);
  }
  out.config = SHOAL_TRY(config_of(out.image.id()));
  return out;
}

Result<std::vector<containers::Image>> Images::list() {
  const auto response = SHOAL_TRY(containerd_.call(kListImages, containerd::ListImagesRequest()));
  std::vector<containers::Image> out;
  for (const containerd::Image& image : response.images()) out.push_back(image_of(image));
  return out;
}

Status Images::remove(const std::string& whole_name) {
  containerd::DeleteImageRequest request;
  request.set_name(whole_name);
  request.set_sync(true);
  SHOAL_TRY(containerd_.call(kDeleteImage, request));
  return ok_status();
}

}  // namespace shoal::worker
