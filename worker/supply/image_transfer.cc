#include "worker/supply/image_transfer.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "containers/images/image_policy.h"
#include "containers/images/registry_rules.h"
#include "containers/oci/image_limits.h"
#include "containers/oci/image_platform.h"
#include "model/needed_images.h"
#include "worker/supply/layer_download.h"

namespace shoal::worker {
namespace {

// The two documents may have 8 MiB together.
constexpr Duration kDocumentsTimeout = std::chrono::seconds(30);
// This is well within the life of the writer's lease.
constexpr Duration kMaxTransferTime = std::chrono::hours(12);

std::optional<DiskSpace> disk_space_of(const std::string& path) {
  struct statvfs disk{};
  struct stat file{};
  if (statvfs(path.c_str(), &disk) != 0 || stat(path.c_str(), &file) != 0) return std::nullopt;
  return DiskSpace{file.st_dev, uint64_t{disk.f_bavail} * disk.f_frsize,
                   uint64_t{disk.f_blocks} * disk.f_frsize};
}

// Returns an empty string if containerd does not name the directory.
std::string snapshotter_root(Containerd& client) {
  containerd::PluginsRequest request;
  request.add_filters(std::string("type==io.containerd.snapshotter.v1,id==") + kSnapshotter);
  const auto answer = client.call(kContainerdPlugins, request);
  if (!answer || answer->plugins().empty()) return "";
  const auto& exports = answer->plugins(0).exports();
  return exports.contains("root") ? exports.at("root") : "";
}

// The result is small enough to be summed over all layers.
uint64_t capped_size(uint64_t bytes) { return std::min(bytes, kMaxSuppliedImageBytes + 1); }

}  // namespace

Status check_supply_policy(std::string_view policy, const std::string& key,
                           const supply::Offer& offer) {
  const auto accepts = [policy](const std::string& name) {
    const auto parts = parse_image_reference(name);
    return parts && accepts_unsigned(policy, *parts);
  };
  const bool accepted = manager::is_image_id(key) ? check_unsigned_allowed(policy, "docker").ok() &&
                                                        std::ranges::all_of(offer.names(), accepts)
                                                  : accepts(key);
  if (accepted) return ok_status();
  return permission_denied(
      "this node's trust policy forbids the image without a signature, and a manager supplies "
      "none: use a signed image from a registry");
}

Result<ImageDocuments> verify_offer(const std::string& key, const supply::Offer& offer) {
  if (std::max(offer.manifest().size(), offer.config().size()) > kMaxImageDocumentBytes) {
    return invalid_argument("the image's manifest or configuration exceeds 4 MiB");
  }
  if (digest_of(offer.manifest()) != offer.manifest_digest()) {
    return data_loss("the manifest does not match its digest");
  }
  ImageDocuments image = SHOAL_TRY(parse_image_documents(offer.manifest(), offer.config()));
  const std::string& id = image.manifest.config.digest;
  if (id != offer.id() || (manager::is_image_id(key) && id != key) || !is_sha256(offer.digest())) {
    return data_loss("the manifest belongs to another image");
  }
  const size_t at = key.find('@');
  if (at != std::string::npos && key.substr(at + 1) != offer.manifest_digest()) {
    // containerd does not keep manifest lists, so the node relies on the manager's record.
    if (key.substr(at + 1) != offer.digest()) return data_loss("the image has another digest");
    if (!choose_entry({{.platform = image.config.platform}}, newest_host_platform())) {
      return not_found("the manager has the image only for " +
                       platform_text(image.config.platform) + ": let this node reach the registry");
    }
  }
  image.digest = offer.digest();
  return image;
}

// One attempt, which takes the documents from the first of the image's sources.
class ImageTransfers::Transfer {
 public:
  Transfer(ImageTransfers& all, const OfferedImage& image, const std::string& raft_dir,
           ImageWriter& writer)
      : all_(all), images_(all.images_), offered_(image), raft_dir_(raft_dir), writer_(writer) {}

  Status run() {
    const supply::Offer offer = SHOAL_TRY(fetch_documents());
    if (const std::string policy = image_policy_path(); !policy.empty()) {
      SHOAL_TRY(check_supply_policy(SHOAL_TRY(read_file(policy)), offered_.key, offer));
    }
    const ImageDocuments image = SHOAL_TRY(verify_offer(offered_.key, offer));
    SHOAL_TRY(store_layers(image, offer));
    const std::string& key = offered_.key;
    containerd::Image record =
        SHOAL_TRY(writer_.record(manager::is_image_id(key) ? dangling_name(key) : key, "", image));
    const supply::Offer& chosen = offered_.offer;
    (*record.mutable_labels())[image_label::kReceived] =
        encode_receipt({chosen.named_at(), chosen.named_by(), chosen.from_registry()});
    SHOAL_TRY(images_.names().bind(record));
    images_.emit("load", offer.id(), offer.id());
    log::info("images", "received an image image={} id={} manager={} layers={} bytes={}",
              short_image_name(key), offer.id(), offered_.sources.front()->name(), received_layers_,
              received_bytes_);
    return ok_status();
  }

 private:
  Result<supply::Offer> fetch_documents() const {
    supply::FindImagesRequest request;
    request.add_keys(offered_.key);
    request.set_with_documents(true);
    ImageSource& source = *offered_.sources.front();
    auto found = source.find(request, kDocumentsTimeout);
    if (!found) return found.error().wrap("manager " + source.name());
    supply::Offer& offer = (*found->mutable_offers())[offered_.key];
    if (offer.manifest_digest() == offered_.offer.manifest_digest()) return std::move(offer);
    return conflict("the image has just changed on manager " + source.name());
  }

  Status store_layers(const ImageDocuments& image, const supply::Offer& offer) {
    const std::vector<Blob>& layers = image.manifest.layers;
    const auto chains = chain_ids(image.config.diff_ids);
    std::map<size_t, uint64_t> to_unpack;  // the unpacked size, by the layer's index
    std::set<std::string> seen;
    for (size_t i = 0; i < layers.size(); ++i) {
      const uint64_t stored = capped_size(static_cast<uint64_t>(layers[i].size));
      if (seen.insert(layers[i].digest).second && !SHOAL_TRY(writer_.hold_blob(layers[i].digest))) {
        missing_bytes_ += stored;
      }
      if (SHOAL_TRY(writer_.hold_snapshot(chains[i]))) continue;
      const int index = static_cast<int>(i);
      const bool known = index < offer.unpacked_bytes_size();
      missing_bytes_ += to_unpack[i] = known ? capped_size(offer.unpacked_bytes(index)) : stored;
    }
    for (size_t i = 0; i < layers.size(); ++i) {
      SHOAL_TRY(consume(0));
      SHOAL_TRY(store_once(layers[i]));
      if (!to_unpack.contains(i)) continue;
      SHOAL_TRY(consume(to_unpack[i]));
      if (SHOAL_TRY(writer_.hold_snapshot(chains[i]))) continue;
      SHOAL_TRY(writer_.unpack(layers[i], image.config.diff_ids[i], i == 0 ? "" : chains[i - 1]));
    }
    return ok_status();
  }

  // Checks that the rest of the image still fits, before `bytes` of it are written.
  Status consume(uint64_t bytes) {
    if (std::chrono::steady_clock::now() > deadline_) {
      return deadline_exceeded("the transfer took more than 12 hours");
    }
    SHOAL_TRY(
        check_image_fits(missing_bytes_, disk_space_of(images_dir_), disk_space_of(raft_dir_)));
    missing_bytes_ -= std::min(missing_bytes_, bytes);
    return ok_status();
  }

  Status store_once(const Blob& layer) {
    if (SHOAL_TRY(writer_.hold_blob(layer.digest))) return ok_status();
    std::set<std::string>& downloading = all_.downloading_;
    std::unique_lock lock(all_.mutex_);
    const auto may_begin = [&] {
      return downloading.size() < kMaxDownloads && !downloading.contains(layer.digest);
    };
    if (!all_.download_ended_.wait_until(lock, images_.stop_token(), deadline_, may_begin)) {
      return unavailable("the transfer ended while it waited for other transfers");
    }
    downloading.insert(layer.digest);
    lock.unlock();
    Status stored = store(layer);
    lock.lock();
    downloading.erase(layer.digest);
    all_.download_ended_.notify_all();
    return stored;
  }

  Status store(const Blob& layer) {
    if (SHOAL_TRY(writer_.hold_blob(layer.digest))) return ok_status();
    LayerDownload download(offered_.sources, offered_.key, layer, images_.stop_token());
    bool complete = false;
    const auto next = [&](size_t) -> Result<std::string> {
      std::string chunk = SHOAL_TRY(download.next());
      SHOAL_TRY(consume(chunk.size()));
      received_bytes_ += chunk.size();
      complete = chunk.empty();
      return chunk;
    };
    ++received_layers_;
    Status stored = writer_.store(layer, next, kMaxTransferTime);
    // containerd reports a wrong digest as a failed precondition.
    if (stored || !complete || stored.error().code != ErrorClass::kConflict) return stored;
    return data_loss("the layer " + layer.digest + " does not match its digest");
  }

  ImageTransfers& all_;
  Images& images_;
  const OfferedImage& offered_;
  const std::string& raft_dir_;
  ImageWriter& writer_;
  const std::string images_dir_ = snapshotter_root(images_.containerd());
  const std::chrono::steady_clock::time_point deadline_ =
      std::chrono::steady_clock::now() + kMaxTransferTime;
  uint64_t missing_bytes_ = 0;  // the disk space that the rest of the transfer takes
  uint64_t received_bytes_ = 0;
  size_t received_layers_ = 0;
};

Status ImageTransfers::receive(OfferedImage image, const std::string& raft_dir) {
  const auto writer = SHOAL_TRY(images_.new_writer());
  while (true) {
    Status received = Transfer(*this, image, raft_dir, *writer).run();
    if (received || received.error().code != ErrorClass::kDataLoss) return received;
    const std::string manager = image.sources.front()->name();
    log::warn("images", "a manager sent a damaged image image={} manager={} error={}",
              short_image_name(image.key), manager, received.error().message);
    image.sources.erase(image.sources.begin());
    if (image.sources.empty()) {
      return received.error().wrap("the image on manager " + manager +
                                   " is damaged, so build or load a new one");
    }
  }
}

}  // namespace shoal::worker
