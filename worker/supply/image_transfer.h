// ImageTransfers stores images that managers offer in this node's containerd.
//
// Only missing layers are read, and they go straight to containerd, which verifies their digests.
// The image gets its name last. A transfer that fails therefore leaves nothing behind: its data
// goes with the writer's lease.
//
// Thread rule: any thread that may block.
#pragma once

#include <condition_variable>
#include <mutex>
#include <set>
#include <string>

#include "containers/images/images.h"
#include "worker/supply/image_source.h"

namespace shoal::worker {

struct OfferedImage {
  std::string key;
  supply::Offer offer;   // Its `named_by` is always set.
  ImageSources sources;  // They all have the offer's manifest.
};

// Fails with kPermissionDenied unless a containers-policy.json(5) accepts the image unsigned, under
// its key or, for an ID, by default and under each of `offer`'s names.
Status check_supply_policy(std::string_view policy, const std::string& key,
                           const supply::Offer& offer);
// Checks that the documents in `offer` are those of the image `key`, and suit this host.
Result<ImageDocuments> verify_offer(const std::string& key, const supply::Offer& offer);

class ImageTransfers {
 public:
  // So many layers are read at a time. Images that share a layer wait for one download of it.
  static constexpr size_t kMaxDownloads = 3;

  explicit ImageTransfers(Images& images) : images_(images) {}

  // `raft_dir` is the state directory on a manager, and otherwise empty. If a manager's copy is
  // damaged, the next one is tried.
  Status receive(OfferedImage image, const std::string& raft_dir);

 private:
  class Transfer;

  Images& images_;
  std::mutex mutex_;                   // guards downloading_
  std::set<std::string> downloading_;  // the digests of layers
  std::condition_variable_any download_ended_;
};

}  // namespace shoal::worker
