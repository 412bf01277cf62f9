// Writes the archive of `save`. Like that of Docker 25, it is an OCI image layout that also has the
// manifest.json which older versions of Docker read.
//
// Thread rule: any thread that may block.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "containers/oci/image_config.h"

namespace shoal::worker {

// Receives the next bytes. An error ends the transfer.
using ByteSink = std::function<Status(std::string_view)>;
// Passes the content of a blob to a sink.
using BlobSource = std::function<Status(const Blob&, const ByteSink&)>;

struct ExportedImage {
  Blob target;  // the manifest
  ImageManifest manifest;
  std::set<std::string> tags;  // whole names

  const std::string& id() const { return manifest.config.digest; }
  // Returns the manifest, the configuration and the layers.
  std::vector<Blob> blobs() const;
};

// A blob that several images share is written once. The indexes come last, so an archive that was
// cut short cannot be loaded.
Status write_image_archive(const std::vector<ExportedImage>& images, const BlobSource& source,
                           const ByteSink& sink);

}  // namespace shoal::worker
