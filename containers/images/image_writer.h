// ImageWriter puts the images of one load, import, pull, build or commit into containerd.
//
// It owns a work directory and a lease. The lease keeps all that the writer stores or reuses from
// containerd's garbage collector until an image refers to it. Both go away with the writer, or with
// remove_leftovers() if the daemon was killed.
//
// Thread rule: one thread that may block.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "containers/containerd/containerd.h"
#include "containers/images/archive_files.h"
#include "containers/oci/image_config.h"

namespace shoal::worker {

// The labels of an image's record in containerd. Older records lack the digest and the platform.
namespace image_label {
inline constexpr char kConfig[] = "shoal.config";
inline constexpr char kSnapshot[] = "shoal.snapshot";
inline constexpr char kCreated[] = "shoal.created";
inline constexpr char kBytes[] = "shoal.bytes";
inline constexpr char kDigest[] = "shoal.digest";
inline constexpr char kPlatform[] = "shoal.platform";
// Only a pulled or pushed image has an origin, which is one of the two values below.
inline constexpr char kOrigin[] = "shoal.origin";
inline constexpr char kFromRegistry[] = "registry";
inline constexpr char kFromInsecureRegistry[] = "insecure-registry";
// Only a record that came from a manager has this label. worker/supply defines its value.
inline constexpr char kReceived[] = "shoal.received";
}  // namespace image_label

class ImageWriter {
 public:
  // The work directory is created in `parent`.
  static Result<std::unique_ptr<ImageWriter>> create(Containerd& containerd,
                                                     const std::string& parent);
  // Removes the directories and leases of earlier processes. containerd then collects the partial
  // content and the active snapshots that those leases held.
  static Status remove_leftovers(Containerd& containerd, const std::string& parent);

  ImageWriter(Containerd& containerd, std::string lease, std::string directory)
      : containerd_(containerd), lease_(std::move(lease)), directory_(std::move(directory)) {}
  ImageWriter(const ImageWriter&) = delete;
  ImageWriter& operator=(const ImageWriter&) = delete;
  ~ImageWriter();

  const std::string& directory() const { return directory_; }

  // These two return whether containerd has the object. If so, it stays while the writer lives.
  Result<bool> hold_snapshot(const std::string& chain_id);
  Result<bool> hold_blob(const std::string& digest);
  Result<int64_t> stored_size(const std::string& digest);

  Status store(const BlobFile& file);
  Status store(const Blob& blob, const Containerd::Source& source, Duration time) {
    return containerd_.write(blob, source, {}, lease_, time);
  }
  // Stores what a container has changed in its image as an uncompressed layer.
  Result<Blob> store_changes(const std::vector<containerd::Mount>& rootfs);
  // Unpacks a stored layer on top of the snapshot `parent`, and returns its diff ID. Fails with
  // kDataLoss if `expected_diff_id` is neither empty nor that ID.
  Result<std::string> unpack(const Blob& layer, const std::string& expected_diff_id,
                             const std::string& parent);
  // Stores the documents of an image whose layers are unpacked. Returns the record that gives
  // `name` to the image once ImageNames has stored it. `origin` may be empty.
  Result<containerd::Image> record(const std::string& name, const std::string& origin,
                                   const ImageDocuments& image);

 private:
  template <typename Request, typename Response>
  Result<Response> call(const Method<Request, Response>& method, const Request& request,
                        Duration time = Containerd::kCallTime) {
    return containerd_.call(method, request, time, lease_);
  }
  Status add_to_lease(const std::string& type, const std::string& id);
  Result<std::string> apply_and_commit(const containerd::ApplyRequest& apply,
                                       const containerd::PrepareSnapshotRequest& snapshot,
                                       const std::string& expected_diff_id);

  Containerd& containerd_;
  const std::string lease_;
  const std::string directory_;
};

}  // namespace shoal::worker
