// ImageOffers answers the calls of other nodes from this manager's containerd. The caller has
// checked that the node may have the images that it names.
//
// Thread rule: any thread that may block.
#pragma once

#include <mutex>
#include <set>
#include <string>

#include "containers/images/images.h"
#include "proto/image_supply.pb.h"

namespace shoal::worker {

// Returns the record that `key` names exactly, and describes it without its documents.
std::optional<std::pair<containerd::Image, supply::Offer>> offer_of(const ImageRecords& all,
                                                                    const std::string& key);

class ImageOffers {
 public:
  explicit ImageOffers(Images& images) : images_(images) {}

  Result<supply::FindImagesResponse> find(const supply::FindImagesRequest& request);
  // Fails with kNotFound unless the layer belongs to the image that the request names.
  Result<supply::ReadLayerResponse> read(const supply::ReadLayerRequest& request);

 private:
  Status add_documents(const ImageRecords& all, const containerd::Image& record,
                       supply::Offer& offer);
  Status check_layer(const supply::ReadLayerRequest& request);
  bool knows(const std::string& fact);
  void remember(std::string fact);

  Images& images_;
  std::mutex mutex_;  // guards known_
  // The keys of the images that were supplied, and "KEY DIGEST" for each layer that was checked.
  // A transfer therefore goes on if its tag moves.
  std::set<std::string> known_;
};

}  // namespace shoal::worker
