#include "containers/images/image_pull.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "base/runtime/files.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "containers/images/images.h"
#include "containers/images/registry_errors.h"
#include "containers/images/registry_reader.h"
#include "containers/images/registry_retry.h"
#include "containers/oci/image_platform.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

using containers::PullProgress;

// A download that receives nothing for this long is ended and retried.
constexpr std::chrono::minutes kStallTime{2};
// This is well within the life of the writer's lease.
constexpr std::chrono::hours kMaxDownloadTime{12};
// A pull starts over if its tag is pushed again meanwhile.
constexpr int kMaxPullRounds = 3;
constexpr int kMaxNestedLists = 8;
// skopeo compares a layer with its size only at the end, so an endless one would fill the disk. It
// also stores the documents, and under a trust policy it may find another image with the name.
constexpr uint64_t kSpareBytes = uint64_t{16} << 20;
constexpr uint64_t kSpareBytesWithPolicy = uint64_t{16} << 30;

Error no_matching_manifest(const std::vector<IndexEntry>& entries, const ImagePlatform& wanted) {
  const auto text_of = [](const IndexEntry& entry) { return platform_text(entry.platform); };
  return not_found(format("no matching manifest for {} in the manifest list entries ({})",
                          platform_text(wanted), join(entries, ", ", text_of)));
}

class ImagePull {
 public:
  ImagePull(Images& store, const RegistryAccess& access, const std::string& reference,
            ImageWriter& writer, const PullReport& report)
      : store_(store),
        access_(access),
        reference_(reference),
        writer_(writer),
        report_(report),
        directory_(writer.directory() + "/download") {}

  Result<ImageDocuments> run() {
    std::string downloaded;
    for (int round = 0; round < kMaxPullRounds; ++round) {
      RegistryReader reader = SHOAL_TRY(
          RegistryReader::open(store_.registries(), reference_, access_, kMaxDownloadTime));
      ImageDocuments image = SHOAL_TRY(fetch_documents(reader, downloaded));
      SHOAL_TRY(plan(image));
      downloaded = SHOAL_TRY(with_retries([&] { return download(reader, image); }, true));
      if (downloaded != digest_of(image.manifest_text)) continue;
      SHOAL_TRY(unpack(image));
      return image;
    }
    return unavailable("the tag kept changing during the pull: try again, or pull by digest");
  }

 private:
  // `answered` says that the registry has served an earlier request of this pull.
  Result<std::string> with_retries(const std::function<Result<std::string>()>& request,
                                   bool answered) const {
    RegistryRetry retry;
    uint64_t max_bytes = 0;
    while (true) {
      auto result = request();
      if (result || access_.stop.stop_requested()) return result;
      const auto now = std::chrono::steady_clock::now();
      if (answered && (!retry.has_progress() || last_bytes_ > max_bytes)) {
        retry.note_progress(now);
        max_bytes = last_bytes_;
      }
      const auto delay = retry.delay_after(result.error(), now);
      if (!delay) return result;
      PullProgress progress;
      progress.set_step(PullProgress::RETRYING);
      progress.set_reason(result.error().message);
      report_(progress);
      pause_before_retry(*delay, access_.stop);
    }
  }

  // Takes the document from containerd if it is there.
  Result<std::string> stored_or(const std::string& digest,
                                const std::function<Result<std::string>()>& request) const {
    if (SHOAL_TRY(writer_.hold_blob(digest))) return store_.containerd().read_blob({"", digest, 0});
    return with_retries(request, true);
  }

  // Returns the digest of the manifest that an earlier pull chose from this list for the same
  // platform, or an empty string. containerd does not have the list itself.
  Result<std::string> chosen_before(const std::string& list, const ImagePlatform& wanted) const {
    const ImageRecords all = SHOAL_TRY(store_.names().list());
    for (const containerd::Image& record : all) {
      if (record_digest(record) != list) continue;
      const auto config = store_.config_of(record_id(record));
      if (config && is_platform((*config)->platform, wanted)) return record.target().digest();
    }
    return std::string();
  }

  // `preferred` is the manifest that skopeo chose from a list in the previous round, if any.
  Result<std::string> fetch_manifest(RegistryReader& reader, const std::string& digest,
                                     const std::string& preferred) const {
    const auto fetch = [&](const std::string& wanted) {
      return stored_or(wanted, [&] { return reader.manifest(wanted); });
    };
    const ImagePlatform wanted = access_.platform.value_or(host_platform());
    if (preferred.empty() && !store_.registries().documents().find(digest)) {
      const std::string chosen = SHOAL_TRY(chosen_before(digest, wanted));
      if (!chosen.empty()) return fetch(chosen);
    }
    std::string text = SHOAL_TRY(fetch(digest));
    for (int depth = 0; is_image_index(text); ++depth) {
      if (depth == kMaxNestedLists)
        return invalid_argument("the image's manifest lists are nested too deeply");
      const auto entries = SHOAL_TRY(parse_image_index(text));
      std::optional<IndexEntry> entry = choose_entry(entries, wanted);
      if (!entry && !access_.platform) entry = choose_entry(entries, newest_host_platform());
      for (const IndexEntry& each : entries) {
        if (each.manifest.digest == preferred) entry = each;
      }
      if (!entry) return no_matching_manifest(entries, wanted);
      text = SHOAL_TRY(fetch(entry->manifest.digest));
    }
    return text;
  }

  Result<ImageDocuments> fetch_documents(RegistryReader& reader,
                                         const std::string& preferred) const {
    const auto ask = [&reader]() -> Result<std::string> {
      return SHOAL_TRY(reader.target()).digest;
    };
    const std::string digest = SHOAL_TRY(with_retries(ask, false));
    const std::string manifest = SHOAL_TRY(fetch_manifest(reader, digest, preferred));
    const std::string id = SHOAL_TRY(parse_image_manifest(manifest)).config.digest;
    const std::string config = SHOAL_TRY(stored_or(id, [&] { return reader.config(manifest); }));
    ImageDocuments image = SHOAL_TRY(parse_image_documents(manifest, config));
    if (access_.platform && !suits_platform(image.config.platform, *access_.platform)) {
      return not_found("the image was found but does not match the specified platform: wanted " +
                       platform_text(*access_.platform) + ", actual " +
                       platform_text(image.config.platform))
          .because(ErrorReason::kWrongPlatform);
    }
    image.digest = digest;
    return image;
  }

  // Fills unpacked_ and missing_, and creates the files that make skopeo skip the other layers.
  Status plan(const ImageDocuments& image) {
    const std::vector<Blob>& layers = image.manifest.layers;
    const auto chains = chain_ids(image.config.diff_ids);
    unpacked_.clear();
    missing_.clear();
    downloaded_.clear();
    for (size_t i = 0; i < layers.size(); ++i) {
      const bool stored = SHOAL_TRY(writer_.hold_blob(layers[i].digest));
      const bool unpacked = SHOAL_TRY(writer_.hold_snapshot(chains[i]));
      unpacked_.push_back(unpacked);
      if (!stored) missing_[layers[i].digest] = layers[i].size;
      report_layer(stored && unpacked ? PullProgress::LAYER_EXISTS : PullProgress::LAYER_WAITING,
                   layers[i].digest);
    }
    std::error_code error;
    std::filesystem::remove_all(directory_, error);
    SHOAL_TRY(make_directories(directory_ + "/blobs/sha256"));
    for (const Blob& layer : layers) {
      if (missing_.contains(layer.digest)) continue;
      const std::string path = path_of(layer.digest);
      SHOAL_TRY(write_file_atomic(path, "", 0600, Outlives::kProcess));
      std::filesystem::resize_file(path, static_cast<uintmax_t>(layer.size), error);
      if (error) return internal_error("cannot resize " + path + ": " + error.message());
    }
    return ok_status();
  }

  // Returns what RegistryReader::download() does. Layers that an earlier attempt completed are not
  // downloaded again.
  Result<std::string> download(RegistryReader& reader, const ImageDocuments& image) {
    std::vector<Blob> layers;
    uint64_t max_bytes = reader.needs_policy_check() ? kSpareBytesWithPolicy : kSpareBytes;
    for (const Blob& layer : image.manifest.layers) {
      const auto missing = missing_.find(layer.digest);
      const int64_t size = missing == missing_.end() ? layer.size : missing->second;
      // The rest of a resumed layer is on the disk twice while it is appended.
      max_bytes += 2 * static_cast<uint64_t>(size);
      const bool listed = std::ranges::find(layers, layer.digest, &Blob::digest) != layers.end();
      if (missing != missing_.end() && !listed) layers.push_back({layer.type, layer.digest, size});
    }
    last_change_ = std::chrono::steady_clock::now();
    bool exceeded = false;
    auto downloaded = reader.download(image.manifest_text, layers, directory_, [&] {
      report_download();
      exceeded = exceeded || last_bytes_ > max_bytes;
      return !exceeded && std::chrono::steady_clock::now() - last_change_ < kStallTime;
    });
    for (const Blob& layer : layers) missing_[layer.digest] = layer.size;
    if (exceeded) return data_loss("the registry sent more data than the image's manifest lists");
    if (downloaded) report_download();
    return downloaded;
  }

  void report_download() {
    uint64_t current = 0;
    uint64_t total = 0;
    std::error_code error;
    for (const auto& [digest, size] : missing_) {
      total += static_cast<uint64_t>(size);
      if (!std::filesystem::exists(path_of(digest), error)) continue;
      current += static_cast<uint64_t>(size);
      if (downloaded_.insert(digest).second) report_layer(PullProgress::LAYER_DOWNLOADED, digest);
    }
    for (std::filesystem::directory_iterator each(directory_ + "/layout", error), end;
         !error && each != end; each.increment(error)) {
      std::error_code gone;
      const uintmax_t size = each->file_size(gone);
      if (!gone) current += size;
    }
    if (std::exchange(last_bytes_, current) == current) return;
    last_change_ = std::chrono::steady_clock::now();
    if (total == 0) return;
    PullProgress progress;
    progress.set_step(PullProgress::DOWNLOADING);
    progress.set_current_bytes(std::min(current, total));
    progress.set_total_bytes(total);
    report_(progress);
  }

  // Returns the layer as containerd has it afterwards.
  Result<Blob> store(Blob layer, const std::string& diff_id) {
    const auto missing = missing_.find(layer.digest);
    if (missing == missing_.end()) {
      layer.size = SHOAL_TRY(writer_.stored_size(layer.digest));
      return layer;
    }
    layer.size = missing->second;
    const BlobFile file =
        SHOAL_TRY(readable_layer({path_of(layer.digest), layer}, diff_id, access_.stop));
    const Status stored = writer_.store(file);
    // containerd reports a wrong digest as a failed precondition.
    if (!stored && stored.error().code == ErrorClass::kConflict) {
      return data_loss("the registry sent a damaged image (" + stored.error().message + ")");
    }
    SHOAL_TRY(stored);
    SHOAL_TRY(remove_file(file.path));
    missing_.erase(file.blob.digest);
    return file.blob;
  }

  // If the manifest does not describe the stored blobs, the image gets one that does.
  Status unpack(ImageDocuments& image) {
    const auto chains = chain_ids(image.config.diff_ids);
    ImageManifest actual = image.manifest;
    actual.config.size = std::ssize(image.config_text);
    for (size_t i = 0; i < chains.size(); ++i) {
      if (access_.stop.stop_requested()) return unavailable("the pull was cancelled");
      const Blob& listed = image.manifest.layers[i];
      const std::string& diff_id = image.config.diff_ids[i];
      const bool existed = unpacked_[i] && !missing_.contains(listed.digest);
      actual.layers[i] = SHOAL_TRY(store(listed, diff_id));
      if (!unpacked_[i])
        SHOAL_TRY(writer_.unpack(actual.layers[i], diff_id, i == 0 ? "" : chains[i - 1]));
      if (!existed) report_layer(PullProgress::LAYER_UNPACKED, listed.digest);
    }
    if (actual.config == image.manifest.config && actual.layers == image.manifest.layers)
      return ok_status();
    actual.config.type = kConfigType;
    image.manifest_text = render_image_manifest(actual);
    image.manifest = std::move(actual);
    return ok_status();
  }

  void report_layer(PullProgress::Step step, const std::string& digest) const {
    PullProgress progress;
    progress.set_step(step);
    progress.set_layer(digest);
    report_(progress);
  }

  std::string path_of(const std::string& digest) const {
    return directory_ + "/" + blob_path(digest);
  }

  Images& store_;
  const RegistryAccess& access_;
  const std::string& reference_;
  ImageWriter& writer_;
  const PullReport& report_;
  const std::string directory_;
  std::vector<bool> unpacked_;              // for each layer: whether its snapshot exists
  std::map<std::string, int64_t> missing_;  // the sizes of the blobs to download, by digest
  std::set<std::string> downloaded_;
  uint64_t last_bytes_ = 0;
  std::chrono::steady_clock::time_point last_change_;
};

}  // namespace

Result<ImageDocuments> pull_layers(Images& store, const RegistryAccess& access,
                                   const std::string& reference, ImageWriter& writer,
                                   const PullReport& report) {
  return ImagePull(store, access, reference, writer, report).run();
}

}  // namespace shoal::worker
