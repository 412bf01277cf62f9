#include "containers/images/image_catalog.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/runtime/events.h"
#include "base/runtime/until.h"
#include "base/types/number.h"
#include "containers/containerd/timestamps.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

void add_new_name(google::protobuf::RepeatedPtrField<std::string>& names,
                  const std::string& whole) {
  std::string name = short_image_name(whole);
  if (!name.empty() && std::ranges::count(names, name) == 0) names.Add(std::move(name));
}

void add_record_names(const containerd::Image& record, images::ImageSummary& image) {
  const int64_t updated = nanoseconds_of(record.updated_at());
  if (is_dangling_name(record.name())) return;
  image.set_tagged_at(std::max(image.tagged_at(), updated));
  add_new_name(*image.mutable_tags(), record_tag_name(record));
  add_new_name(*image.mutable_digests(), record_digest_name(record));
}

Result<images::ImageSummary> summary_without_names(Images& store, const containerd::Image& record) {
  const auto config = SHOAL_TRY(store.config_of(record_id(record)));
  const auto manifest = SHOAL_TRY(store.manifest_of(record));
  images::ImageSummary image;
  image.set_id(record_id(record));
  if (const auto created = parse_until(config->created, {})) {
    image.set_created_at(created->nanoseconds);
  }
  image.mutable_labels()->insert(config->labels.begin(), config->labels.end());
  for (size_t i = 0; i < std::min(manifest->layers.size(), config->diff_ids.size()); ++i) {
    images::ImageSummary::Layer& layer = *image.add_layers();
    layer.set_digest(manifest->layers[i].digest);
    layer.set_diff_id(config->diff_ids[i]);
    layer.set_bytes(static_cast<uint64_t>(manifest->layers[i].size));
    image.set_bytes(image.bytes() + layer.bytes());
  }
  return image;
}

// Describes an image whose documents cannot be read, so that a user can find and remove it.
images::ImageSummary summary_of_record(const containerd::Image& record) {
  images::ImageSummary image;
  image.set_id(record_id(record));
  image.set_created_at(nanoseconds_of(record.updated_at()));
  image.set_bytes(std::max<uint64_t>(
      1, parse_number<uint64_t>(record_label(record, image_label::kBytes)).value_or(0)));
  return image;
}

bool concerns_all_images(const Error& error) {
  return error.code == ErrorClass::kUnavailable || error.code == ErrorClass::kDeadlineExceeded;
}

// An image may list one blob several times.
std::map<std::string, uint64_t> blob_sizes(const images::ImageSummary& image) {
  std::map<std::string, uint64_t> sizes;
  for (const auto& layer : image.layers()) sizes[layer.digest()] = layer.bytes();
  return sizes;
}

std::vector<std::string> chains_of_image(const images::ImageSummary& image) {
  std::vector<std::string> diff_ids;
  for (const auto& layer : image.layers()) diff_ids.push_back(layer.diff_id());
  return chain_ids(diff_ids);
}

// Reports the layers of the deleted image `id` that no other image in `before` has.
void report_deleted_layers(const ImageCatalog& before, const std::string& id,
                           containers::RemoveImageResponse& response) {
  const auto image = std::ranges::find(before, id, &images::ImageSummary::id);
  if (image == before.end()) return;
  std::vector<std::string> chains = chains_of_image(*image);
  std::map<std::string, uint64_t> blobs = blob_sizes(*image);
  for (const images::ImageSummary& other : before) {
    if (other.id() == id) continue;
    for (const std::string& chain : chains_of_image(other)) std::erase(chains, chain);
    for (const auto& layer : other.layers()) blobs.erase(layer.digest());
  }
  response.mutable_deleted()->Add(chains.rbegin(), chains.rend());
  for (const auto& [digest, bytes] : blobs) response.set_bytes(response.bytes() + bytes);
}

}  // namespace

Result<ImageCatalog> read_catalog(Images& store, const std::vector<ImageUser>& users) {
  std::map<std::string, images::ImageSummary> by_id;
  std::set<std::string> incomplete;
  for (const containerd::Image& record : SHOAL_TRY(store.names().list())) {
    const std::string id = record_id(record);
    if (id.empty()) continue;
    if (!by_id.contains(id)) {
      auto image = summary_without_names(store, record);
      if (!image && image.error().code == ErrorClass::kNotFound) incomplete.insert(id);
      if (!image && concerns_all_images(image.error())) return image.error();
      by_id[id] = image ? std::move(*image) : summary_of_record(record);
    }
    add_record_names(record, by_id[id]);
  }
  if (!incomplete.empty()) {
    // A blob is also missing if another client has removed the image since it was listed.
    for (const containerd::Image& record : SHOAL_TRY(store.names().list())) {
      incomplete.erase(record_id(record));
    }
    for (const std::string& removed : incomplete) by_id.erase(removed);
  }
  for (const ImageUser& user : users) {
    const auto used = by_id.find(user.image_id);
    if (used != by_id.end()) used->second.set_containers(used->second.containers() + 1);
  }
  std::map<std::string, int> owners;
  for (const auto& [id, image] : by_id) {
    for (const auto& [digest, bytes] : blob_sizes(image)) ++owners[digest];
  }
  ImageCatalog catalog;
  for (auto& [id, image] : by_id) {
    for (const auto& layer : image.layers()) {
      if (owners[layer.digest()] > 1) image.set_shared_bytes(image.shared_bytes() + layer.bytes());
    }
    catalog.push_back(std::move(image));
  }
  std::ranges::stable_sort(catalog, std::greater(), &images::ImageSummary::created_at);
  return catalog;
}

// The size of every other image is the sum of its layers.
bool is_unreadable(const images::ImageSummary& image) {
  return image.layers().empty() && image.bytes() != 0;
}

uint64_t layer_bytes(const ImageCatalog& catalog) {
  std::map<std::string, uint64_t> sizes;
  for (const images::ImageSummary& image : catalog) sizes.merge(blob_sizes(image));
  uint64_t total = 0;
  for (const auto& [digest, bytes] : sizes) total += bytes;
  return total;
}

Result<images::ImageDetails> inspect_image(Images& store, const std::string& reference) {
  const ImageRecords all = SHOAL_TRY(store.names().list());
  const std::string id = record_id(SHOAL_TRY(find_record(all, reference)));
  images::ImageDetails details;
  for (const containerd::Image& record : all) {
    if (record_id(record) != id) continue;
    // The records of one image may have different blobs. The list also shows those of the first.
    if (!details.has_summary()) {
      *details.mutable_summary() = SHOAL_TRY(summary_without_names(store, record));
    }
    add_record_names(record, *details.mutable_summary());
  }
  details.set_config(SHOAL_TRY(store.containerd().read_blob({kConfigType, id, 0})));
  return details;
}

Result<containers::RemoveImageResponse> remove_image(Images& store, const ImageRemoval& request,
                                                     const std::vector<ImageUser>& users) {
  // The catalog serves only the report, so a damaged image does not prevent a removal.
  const auto before = read_catalog(store, {});
  const ImageNames::Removed removed = SHOAL_TRY(store.names().remove(request, users));
  containers::RemoveImageResponse response;
  const std::string id = record_id(removed.records.front());
  for (const containerd::Image& record : removed.records) {
    if (is_dangling_name(record.name())) continue;
    add_new_name(*response.mutable_untagged(), record.name());
    if (removed.image_deleted && request.docker_rules) {
      add_new_name(*response.mutable_untagged(), record_digest_name(record));
    }
    events::emit("image", "untag", id, {{"name", id}});
  }
  if (!removed.image_deleted) return response;
  events::emit("image", "delete", id, {{"name", id}});
  response.add_deleted(id);
  if (before) report_deleted_layers(*before, id, response);
  return response;
}

}  // namespace shoal::worker
