// Images: from archives, registries and root file systems into containerd, unpacked, and found
// again by name.
//
// skopeo turns whatever there is into a directory; only such are read. Each layer becomes a
// snapshot once, when it comes, so that a container starts without unpacking. Digests are compared:
// by containerd for what it stores, here for what was unpacked.
//
// Thread rule: any thread that may block.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "proto/containers.pb.h"
#include "worker/runtime/containerd.h"
#include "worker/runtime/image_config.h"
#include "worker/runtime/registry.h"

namespace shoal::worker {

inline constexpr char kSnapshotter[] = "overlayfs";

class Images {
 public:
  struct Found {
    containers::Image image;
    std::string snapshot;  // of all its layers
    std::shared_ptr<const ImageConfig> config;
    std::optional<containers::PullImageRequest> pulled_by;
  };

  // `work_dir`: for what lies there while an image comes. A program under way ends with `stop`.
  Images(Containerd& containerd, std::string work_dir, std::stop_token stop,
         RegistrySettings settings)
      : containerd_(containerd),
        work_dir_(std::move(work_dir)),
        stop_(std::move(stop)),
        registries_(std::move(settings)) {}

  const Registries& registries() const { return registries_; }
  // Is triggered when the daemon stops.
  const std::stop_token& stop_token() const { return stop_; }

  // `reference`: a name, or an id or its beginning. kNotFound in Docker's words.
  Result<Found> find(const std::string& reference);
  Result<std::vector<containers::Image>> list();
  // `path`: of an archive, packed or not; may be a pipe.
  Result<std::vector<containers::Image>> load(const std::string& path);
  Result<containers::Image> import(const containers::ImportImageRequest& request);
  Result<containers::Image> pull(const containers::PullImageRequest& request);
  // Pulls a tag again that was pulled, if its registry has another image by now. What was loaded or
  // imported is left as it is.
  Status refresh(const Found& image);
  // Takes the name away; what no other name and no container needs goes with it.
  Status remove(const std::string& whole_name);

 private:
  class Lease;
  struct Layer {
    Blob blob;
    std::string diff_id;  // empty: it is not known yet
    std::string parent;   // chain id
  };

  // `origin`: how it came, for refresh(); empty: from a file.
  Result<containers::Image> load_layout(const std::string& directory, const std::string& name,
                                        const std::string& origin);
  // The chain id, and the digest of what was unpacked.
  Result<std::string> unpack(const Layer& layer, const std::string& lease);
  Result<containers::Image> record(const std::string& name, const std::string& origin,
                                   const ImageManifest& manifest, const std::string& manifest_text,
                                   const std::string& config_text, const std::string& lease);
  Result<std::shared_ptr<const ImageConfig>> config_of(const std::string& digest);
  Result<std::string> run(std::vector<std::string> arguments) const;

  Containerd& containerd_;
  const std::string work_dir_;
  const std::stop_token stop_;
  const Registries registries_;
  std::mutex mutex_;  // guards configs_
  // By digest: what it says never changes.
  std::map<std::string, std::shared_ptr<const ImageConfig>> configs_;
};

}  // namespace shoal::worker
