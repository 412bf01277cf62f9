// Reads archives with libarchive, from a file or a pipe, in any common compression.
//
// Members are copied to files with generated names, and links are resolved in memory. A name in an
// archive therefore never becomes a path on the host.
//
// Thread rule: any thread that may block.
#pragma once

#include <map>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/types/result.h"
#include "containers/oci/image_config.h"

namespace shoal::worker {

struct BlobFile {
  std::string path;
  // `blob.type` is the media type that the file has if it is a layer. It is empty if containerd
  // cannot read the file's compression.
  Blob blob;
};

class ArchiveFiles {
 public:
  // Copies the regular files of the tar archive at `path` into `directory`. Fails with
  // kInvalidArgument if the archive is damaged or a member's name leaves it.
  static Result<ArchiveFiles> extract(const std::string& path, const std::string& directory,
                                      const std::stop_token& stop);

  // Follows links. Fails with kNotFound, or with kInvalidArgument if a link is unsafe.
  Result<BlobFile> find(std::string_view name) const;
  // Returns the content of a member that is small enough to be a JSON document.
  Result<std::string> read(std::string_view name) const;

 private:
  // The keys are clean names, such as "blobs/sha256/1f".
  std::map<std::string, BlobFile> files_;
  // A target that starts with a slash is relative to the archive's root.
  std::map<std::string, std::string> links_;
};

// Copies the layer at `path` to the new file `to`. Decompresses it if containerd could not.
Result<BlobFile> copy_layer(const std::string& path, const std::string& to,
                            const std::stop_token& stop);

// Returns `layer` if containerd can read its compression, and otherwise replaces it with a plain
// tar, which containerd must verify against `diff_id`. Its memory is bounded, unlike
// copy_layer()'s.
Result<BlobFile> readable_layer(const BlobFile& layer, const std::string& diff_id,
                                const std::stop_token& stop);

}  // namespace shoal::worker
