#include "worker/supply/image_offers.h"

#include <algorithm>

#include "containers/containerd/timestamps.h"
#include "model/container/image_name.h"
#include "model/needed_images.h"
#include "worker/supply/supply_rules.h"

namespace shoal::worker {
namespace {

constexpr StreamMethod<containerd::ReadContentRequest, containerd::ReadContentResponse>
    kReadOfferedRange{kReadContent};
// The caller has given up by then.
constexpr Duration kChunkReadTime = std::chrono::seconds(10);
constexpr size_t kMaxKnownFacts = 4096;
constexpr int kMaxOfferedNames = 64;

bool has_origin(const containerd::Image& record) {
  return !record_label(record, image_label::kOrigin).empty();
}

}  // namespace

std::optional<std::pair<containerd::Image, supply::Offer>> offer_of(const ImageRecords& all,
                                                                    const std::string& key) {
  const auto record = find_record(all, key);
  const bool is_tag = manager::is_tag_key(key);
  // find_record() also takes an abbreviated ID, which could match an image of another service.
  if (!record || (is_tag && record->name() != key)) return std::nullopt;
  supply::Offer offer;
  offer.set_id(record_id(*record));
  offer.set_manifest_digest(record->target().digest());
  offer.set_digest(record_digest(*record));
  offer.set_platform(record_label(*record, image_label::kPlatform));
  offer.set_registry_tag(is_tag && has_origin(*record));
  ImageReceipt receipt{.named_at = nanoseconds_of(record->updated_at())};
  if (is_received(*record)) receipt = decode_receipt(record_label(*record, image_label::kReceived));
  offer.set_named_at(receipt.named_at);
  offer.set_named_by(receipt.named_by);
  offer.set_was_supplied(is_received(*record));
  const auto was_pulled = [&](const containerd::Image& each) {
    return record_id(each) == offer.id() && has_origin(each) && refusal_covers(key, each.name());
  };
  offer.set_from_registry(receipt.from_registry || std::ranges::any_of(all, was_pulled));
  return std::pair(*record, std::move(offer));
}

Result<supply::FindImagesResponse> ImageOffers::find(const supply::FindImagesRequest& request) {
  if (request.with_documents() && request.keys_size() != 1) {
    return invalid_argument("a request for an image's documents must name exactly one image");
  }
  const ImageRecords all = SHOAL_TRY(images_.names().list());
  supply::FindImagesResponse response;
  for (const std::string& key : request.keys()) {
    auto found = offer_of(all, key);
    if (!found) continue;
    auto& [record, offer] = *found;
    if (request.with_documents() && !offer.registry_tag()) {
      SHOAL_TRY(add_documents(all, record, offer));
      remember(key);
    }
    if (knows(key)) offer.set_was_supplied(true);
    (*response.mutable_offers())[key] = std::move(offer);
  }
  return response;
}

Status ImageOffers::add_documents(const ImageRecords& all, const containerd::Image& record,
                                  supply::Offer& offer) {
  Containerd& client = images_.containerd();
  offer.set_manifest(SHOAL_TRY(client.read_blob({"", offer.manifest_digest(), 0})));
  offer.set_config(SHOAL_TRY(client.read_blob({"", offer.id(), 0})));
  const auto config = SHOAL_TRY(images_.config_of(offer.id()));
  for (const std::string& chain : chain_ids(config->diff_ids)) {
    containerd::StatSnapshotRequest snapshot;
    snapshot.set_snapshotter(kSnapshotter);
    snapshot.set_key(chain);
    const auto usage = SHOAL_TRY(client.call(kSnapshotUsage, snapshot));
    offer.add_unpacked_bytes(static_cast<uint64_t>(usage.size()));
  }
  for (const containerd::Image& each : all) {
    if (record_id(each) != record_id(record) || is_dangling_name(each.name())) continue;
    if (offer.names_size() < kMaxOfferedNames) offer.add_names(each.name());
  }
  return ok_status();
}

Status ImageOffers::check_layer(const supply::ReadLayerRequest& request) {
  const std::string fact = request.key() + " " + request.digest();
  if (knows(fact)) return ok_status();
  const auto found = offer_of(SHOAL_TRY(images_.names().list()), request.key());
  if (found && !found->second.registry_tag()) {
    const auto manifest = SHOAL_TRY(images_.manifest_of(found->first));
    for (const Blob& layer : manifest->layers) remember(request.key() + " " + layer.digest);
    if (std::ranges::count(manifest->layers, request.digest(), &Blob::digest) != 0) {
      return ok_status();
    }
  }
  return not_found("the image " + quoted_for_error(request.key()) + " has no layer " +
                   quoted_for_error(request.digest()));
}

Result<supply::ReadLayerResponse> ImageOffers::read(const supply::ReadLayerRequest& request) {
  if (request.size() == 0 || request.size() > kMaxSupplyChunk ||
      request.offset() > kMaxSuppliedImageBytes) {
    return invalid_argument("invalid range of a layer: expected 1 byte to 1 MiB");
  }
  SHOAL_TRY(check_layer(request));
  containerd::ReadContentRequest range;
  range.set_digest(request.digest());
  range.set_offset(static_cast<int64_t>(request.offset()));
  range.set_size(request.size());
  supply::ReadLayerResponse response;
  std::string& data = *response.mutable_data();
  data.reserve(request.size());
  const auto append = [&](const containerd::ReadContentResponse& part) {
    data.append(part.data(), 0, request.size() - data.size());
  };
  SHOAL_TRY(images_.containerd().each(kReadOfferedRange, range, kChunkReadTime, append));
  return response;
}

bool ImageOffers::knows(const std::string& fact) {
  const std::lock_guard lock(mutex_);
  return known_.contains(fact);
}

void ImageOffers::remember(std::string fact) {
  const std::lock_guard lock(mutex_);
  if (known_.size() >= kMaxKnownFacts) known_.clear();
  known_.insert(std::move(fact));
}

}  // namespace shoal::worker
