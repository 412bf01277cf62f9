// The JSON documents of images.
#pragma once

#include "api/docker/json_input.h"
#include "proto/images.pb.h"

namespace shoal::api::docker {

// Docker computes these two fields of a list entry only on request, and sends -1 otherwise.
struct ImageCounts {
  bool shared_size = false;
  bool containers = false;
};

Value image_list_entry(const images::ImageSummary& image, int api_version, ImageCounts counts);
Result<Value> image_inspect_document(const images::ImageDetails& image, int api_version);
Result<Value> image_history_document(const images::ImageDetails& image);
// Appends the Untagged and Deleted items of one removal.
void add_removal_items(const containers::RemoveImageResponse& removal, Value& items);

}  // namespace shoal::api::docker
