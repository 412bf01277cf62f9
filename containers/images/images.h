// Images is this host's store of images in containerd: it loads, imports, pulls, finds and tags
// them. image_catalog.h lists and removes images by ID, and image_export.h saves and pushes them.
//
// Each layer becomes a snapshot once, when it arrives, so that a container starts without
// unpacking. containerd verifies the digest of what it stores, and ImageWriter the digest of what
// was unpacked.
//
// Thread rule: any thread that may block.
#pragma once

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "containers/containerd/containerd.h"
#include "containers/images/image_names.h"
#include "containers/images/image_pull.h"
#include "containers/images/image_writer.h"
#include "containers/images/registry.h"
#include "containers/oci/image_config.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// Like new_image_name(), but refuses a digest.
Result<std::string> new_tag_name(const std::string& text);

class Images {
 public:
  struct Found {
    containers::Image image;
    std::string snapshot;  // of all its layers
    std::shared_ptr<const ImageConfig> config;
    // Set if the image came from a registry. It has no credentials, which are never stored.
    std::optional<containers::PullImageRequest> pulled_by;
    bool received = false;  // The image came from a manager.
  };

  // `work_dir` holds the files of images that are on their way in. `stop` ends all transfers.
  Images(Containerd& containerd, std::string work_dir, std::stop_token stop,
         RegistrySettings settings)
      : containerd_(containerd),
        work_dir_(std::move(work_dir)),
        stop_(std::move(stop)),
        registries_(std::move(settings)) {}

  const Registries& registries() const { return registries_; }
  Containerd& containerd() { return containerd_; }
  ImageNames& names() { return names_; }
  Result<std::unique_ptr<ImageWriter>> new_writer() {
    return ImageWriter::create(containerd_, work_dir_);
  }
  // Is triggered when the daemon stops.
  const std::stop_token& stop_token() const { return stop_; }

  // Removes what a killed daemon left of its loads and pulls. A failure is only logged.
  void remove_leftovers();

  // Matches `reference` and fails as find_record() does.
  Result<Found> find(const std::string& reference);
  Result<Found> find_for(const containers::ContainerSpec& spec) {
    return find(spec.image_id().empty() ? spec.image() : spec.image_id());
  }
  Result<std::vector<containers::Image>> list();
  Result<std::vector<containers::Image>> load(const containers::LoadImagesRequest& request);
  Result<containers::Image> import(const containers::ImportImageRequest& request);
  // Fails as pull_layers() does. As in Docker, pulling NAME:TAG@DIGEST does not move the tag.
  // `report` is called on this thread, and `cancel` ends the pull.
  Result<containers::Image> pull(const containers::PullImageRequest& request,
                                 const PullReport& report = {}, const std::stop_token& cancel = {});
  // Pulls a tag again, as `image.pulled_by` says, if its registry now has another image under it.
  // Does nothing for an image that was loaded or imported.
  Status refresh(const Found& image);
  Status tag(const std::string& reference, const std::string& name);
  // Keeps an image's configuration and layers while `writer` lives, and returns its manifest.
  Result<ImageManifest> hold_layers(const std::string& id, ImageWriter& writer);
  // Stores a built or committed image, and returns its ID. A layer's file is only read if
  // containerd lacks the blob.
  Result<std::string> create(ImageWriter& writer, const std::string& config_text,
                             const std::vector<BlobFile>& layers,
                             const std::vector<std::string>& names);

  Result<std::shared_ptr<const ImageConfig>> config_of(const std::string& id);
  Result<std::shared_ptr<const ImageManifest>> manifest_of(const containerd::Image& record);

  // These emit an event with the labels of the image `id`. As in Docker, the actor of a pull or a
  // push is the name, and that of every other event is the ID.
  void emit(const char* action, const std::string& id, const std::string& name);
  void emit_transfer(const char* action, const std::string& whole_name, const std::string& id);

 private:
  Result<containers::PullProgress> pull_as(const std::string& name,
                                           const containers::PullImageRequest& request,
                                           const PullReport& report, const std::stop_token& stop);
  Result<containers::Image> name_image(ImageWriter& writer, const std::string& name,
                                       const std::string& origin, const ImageDocuments& image);
  std::map<std::string, std::string> event_attributes(const std::string& id,
                                                      const std::string& name);
  template <typename Document>
  using Cache = std::map<std::string, std::shared_ptr<const Document>>;
  template <typename Document>
  Result<std::shared_ptr<const Document>> read_cached(Cache<Document>& cache,
                                                      const std::string& digest,
                                                      Result<Document> (*parse)(std::string_view));

  Containerd& containerd_;
  const std::string work_dir_;
  const std::stop_token stop_;
  const Registries registries_;
  ImageNames names_{containerd_};
  std::mutex mutex_;  // guards the members below
  // The key is the document's digest, so an entry never changes.
  Cache<ImageConfig> configs_;
  Cache<ImageManifest> manifests_;
  // The names that are being pulled. A second pull of a name waits, and then finds its layers.
  std::set<std::string> pulling_;
  std::condition_variable_any pull_ended_;
};

}  // namespace shoal::worker
