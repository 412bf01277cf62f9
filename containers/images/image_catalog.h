// Lists and removes images as Docker presents them: one entry for each ID, with all of its names.
//
// Thread rule: any thread that may block.
#pragma once

#include <vector>

#include "containers/images/images.h"
#include "proto/images.pb.h"

namespace shoal::worker {

using ImageCatalog = std::vector<images::ImageSummary>;

// Returns the newest image first. `users` are counted as each image's containers.
Result<ImageCatalog> read_catalog(Images& store, const std::vector<ImageUser>& users);
// Returns whether the image's documents cannot be read. Its labels and build time are then unknown.
bool is_unreadable(const images::ImageSummary& image);
// Returns the size of all layers. A layer that several images share counts once.
uint64_t layer_bytes(const ImageCatalog& catalog);

Result<images::ImageDetails> inspect_image(Images& store, const std::string& reference);
Result<containers::RemoveImageResponse> remove_image(Images& store, const ImageRemoval& request,
                                                     const std::vector<ImageUser>& users);

}  // namespace shoal::worker
