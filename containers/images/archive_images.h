// Finds the images in an archive of `docker save` or in an archive of an OCI image layout.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"
#include "containers/images/archive_files.h"
#include "containers/oci/image_config.h"

namespace shoal::worker {

struct ArchivedImage {
  std::vector<std::string> names;  // whole names; empty if the archive gives none
  ImageDocuments documents;
  std::vector<BlobFile> layers;
};

struct ArchivedImages {
  std::string transport;  // as in policy.json: "docker-archive" or "oci-archive"
  std::vector<ArchivedImage> images;
};

// Checks every name and document, and that every layer is there. May write files beside the
// archive's own. With a `platform` as parse_platform() takes it, returns only such images. Fails
// with kInvalidArgument or kDataLoss.
Result<ArchivedImages> find_archived_images(const ArchiveFiles& files, const std::stop_token& stop,
                                            std::string_view platform = {});

}  // namespace shoal::worker
