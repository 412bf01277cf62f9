// Images: Docker's documents, and the output of `shoal images` and `shoal image inspect`.
#pragma once

#include "api/view/value.h"
#include "base/types/result.h"
#include "base/types/time.h"
#include "proto/images.pb.h"
#include "proto/resources.pb.h"

namespace shoal::cli {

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
// Returns the document of GET /distribution/NAME/json.
Value distribution_document(const images::ResolvedImage& image);

Value image_row(const containers::Image& image, WallTime now, bool full);
// `shoal image inspect` shows the settings as the runtime understood them. It comes from another
// RPC than Docker's document, which repeats the stored JSON, so it is not derived from that one.
Value image_document(const resources::ImageDescription& image);

}  // namespace shoal::cli
