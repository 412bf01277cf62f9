#include "worker/supply/image_supply.h"

#include <algorithm>
#include <future>
#include <span>

#include "base/runtime/events.h"
#include "base/runtime/log.h"
#include "base/runtime/thread_start.h"
#include "model/container/image_name.h"
#include "worker/supply/image_offers.h"
#include "worker/supply/supply_rules.h"

namespace shoal::worker {
namespace {

// A manager that hangs delays a task by this much.
constexpr Duration kLookupTimeout = std::chrono::seconds(5);
constexpr Duration kLookupRetry = std::chrono::milliseconds(200);
// Two managers can be asked within the time of a relayed call.
constexpr Duration kNeededTimeout = std::chrono::seconds(4);
constexpr size_t kMaxRememberedRefusals = 4096;

using KeyBatch = std::span<const std::string>;
using ServicesByKey = std::map<std::string, std::string>;

std::vector<KeyBatch> key_batches(KeyBatch keys) {
  std::vector<KeyBatch> batches;
  for (size_t i = 0; i < keys.size(); i += kMaxSupplyKeys) {
    batches.push_back(keys.subspan(i, std::min(kMaxSupplyKeys, keys.size() - i)));
  }
  return batches;
}

// A follower may learn of a task after the task's node does, so a refusal is retried.
Result<supply::FindImagesResponse> find_on_manager(ImageSource& source, KeyBatch keys,
                                                   const std::stop_token& stop) {
  supply::FindImagesResponse all;
  for (const KeyBatch batch : key_batches(keys)) {
    supply::FindImagesRequest request;
    request.mutable_keys()->Assign(batch.begin(), batch.end());
    const auto deadline = std::chrono::steady_clock::now() + kLookupTimeout;
    auto found = source.find(request, kLookupTimeout);
    while (!found && found.error().code == ErrorClass::kPermissionDenied &&
           std::chrono::steady_clock::now() < deadline &&
           sleep_unless_stopped(kLookupRetry, stop)) {
      found = source.find(request, kLookupTimeout);
    }
    all.MergeFrom(SHOAL_TRY(std::move(found)));
  }
  return all;
}

// `offers` has one entry for each manager that has the image. `own` is this node's copy, or null.
std::optional<OfferedImage> choose_offer(const std::vector<OfferedImage>& offers,
                                         const containerd::Image* own) {
  std::vector<TagClaim> claims;
  claims.reserve(offers.size() + 1);
  // A manager runs its own image even if another one has since pulled a namesake.
  const bool has_original = std::ranges::any_of(offers, [](const OfferedImage& each) {
    return !each.offer.registry_tag() && each.offer.named_by() == each.sources.front()->id();
  });
  for (const OfferedImage& each : offers) {
    const int64_t named_at = has_original && each.offer.registry_tag() ? 0 : each.offer.named_at();
    claims.push_back({each.sources.front()->id(), {named_at, each.offer.named_by()}});
  }
  if (own != nullptr) {
    claims.push_back({"", decode_receipt(record_label(*own, image_label::kReceived))});
  }
  const size_t newest = newest_claim(claims);
  if (newest == offers.size()) return std::nullopt;
  OfferedImage chosen = offers[newest];
  if (own != nullptr && record_id(*own) == chosen.offer.id()) return std::nullopt;
  chosen.sources.clear();
  for (const OfferedImage& each : offers) {
    if (each.offer.id() != chosen.offer.id()) continue;
    if (each.offer.from_registry()) chosen.offer.set_from_registry(true);
    if (each.offer.was_supplied()) chosen.offer.set_was_supplied(true);
    if (each.offer.manifest_digest() != chosen.offer.manifest_digest()) continue;
    chosen.sources.push_back(each.sources.front());
  }
  return chosen;
}

// Returns every key under which a service can name the record's image.
std::set<std::string> keys_of_record(const containerd::Image& record) {
  std::set<std::string> keys = {record_id(record)};
  const auto name = parse_image_reference(record.name());
  if (!name || is_dangling_name(record.name())) return keys;
  keys.insert({manager::image_key(record.name()), name->repository + "@" + record_digest(record),
               name->repository + "@" + record.target().digest()});
  return keys;
}

// `service_of` returns the name of a service that needs a key, or null.
template <typename ServiceOf>
ImageSupply::ServicesById services_by_id(const ImageRecords& records, const ServiceOf& service_of) {
  ImageSupply::ServicesById out;
  for (const containerd::Image& record : records) {
    for (const std::string& key : keys_of_record(record)) {
      if (const std::string* service = service_of(key)) out.emplace(record_id(record), *service);
    }
  }
  return out;
}

ImageSupply::ServicesById needed_records(const ImageRecords& records,
                                         const manager::NeededImages& needed) {
  return services_by_id(records, [&needed](const std::string& key) {
    const manager::NeededImages::Need* const need = needed.find(key);
    return need == nullptr ? nullptr : &need->service;
  });
}

Result<ServicesByKey> filter_on_manager(ImageSource& source, KeyBatch keys) {
  ServicesByKey services;
  for (const KeyBatch batch : key_batches(keys)) {
    supply::FilterNeededRequest request;
    request.mutable_keys()->Assign(batch.begin(), batch.end());
    const auto answer = source.filter_needed(request, kNeededTimeout);
    if (!answer) return answer.error().wrap("manager " + source.name());
    for (const auto& [key, service] : answer->services()) services[key] = service;
  }
  return services;
}

}  // namespace

ImageLookup look_up_images(const ImageSources& managers, const std::vector<std::string>& keys,
                           const ImageRecords& held, const std::stop_token& stop) {
  std::vector<std::future<Result<supply::FindImagesResponse>>> answers;
  for (const auto& source : managers) {
    answers.push_back(concurrently([&] { return find_on_manager(*source, keys, stop); }));
  }
  ImageLookup lookup;
  std::map<std::string, std::vector<OfferedImage>> offers;
  for (size_t i = 0; i < managers.size(); ++i) {
    const auto answer = answers[i].get();
    if (!answer) {
      lookup.failures += (lookup.failures.empty() ? "manager " : "; manager ") +
                         managers[i]->name() + ": " + answer.error().message;
      continue;
    }
    for (const std::string& key : keys) {
      if (!answer->offers().contains(key)) continue;
      supply::Offer offer = answer->offers().at(key);
      if (offer.named_by().empty()) offer.set_named_by(managers[i]->id());
      offers[key].push_back({key, std::move(offer), {managers[i]}});
    }
  }
  for (const auto& [key, all] : offers) {
    const auto own = std::ranges::find(held, key, &containerd::Image::name);
    auto chosen = choose_offer(all, own != held.end() && is_received(*own) ? &*own : nullptr);
    if (chosen) lookup.offers.emplace(key, *std::move(chosen));
  }
  return lookup;
}

Result<ImageLookup> ImageSupply::look_up(const std::vector<std::string>& keys) {
  const ImageRecords held = SHOAL_TRY(images_.names().list());
  return look_up_images(ports_.managers(), keys, held, images_.stop_token());
}

std::optional<supply::Offer> ImageSupply::find_tag_to_pin(const std::string& image) {
  const std::string key = manager::image_key(image);
  if (key.empty() || !manager::is_tag_key(key) || !ports_.role().may_pin_ids) return std::nullopt;
  // Without containerd, the other managers may still have the tag.
  const auto listed = images_.names().list();
  const ImageRecords held = listed ? *listed : ImageRecords();
  const auto own = offer_of(held, key);
  if (!own || is_received(own->first)) {
    const ImageLookup lookup = look_up_images(ports_.managers(), {key}, held, images_.stop_token());
    if (lookup.offers.contains(key)) return lookup.offers.at(key).offer;
  }
  if (!own) return std::nullopt;
  return own->second;
}

Status ImageSupply::receive(const OfferedImage& image) {
  SHOAL_TRY(transfers_.receive(image, ports_.role().raft_dir));
  ++received_count_;
  return ok_status();
}

Result<ImageSupply::ServicesById> ImageSupply::needed_by_replica(
    const ImageRecords& records) const {
  if (!ports_.role().is_manager) return ServicesById();
  return needed_records(records, *SHOAL_TRY(ports_.needed(false)));
}

Result<ImageSupply::ServicesById> ImageSupply::needed_by_cluster(
    const ImageRecords& records) const {
  Result<ServicesByKey> needed = unavailable("this node knows no manager");
  if (ports_.role().is_manager) {
    const SupplyPorts::Needed own = ports_.needed(true);
    if (own) return needed_records(records, **own);
    needed = own.error();
  }
  std::set<std::string> unique;
  for (const containerd::Image& record : records) unique.merge(keys_of_record(record));
  const std::vector<std::string> keys(unique.begin(), unique.end());
  for (const auto& source : ports_.managers()) {
    needed = filter_on_manager(*source, keys);
    if (!needed) continue;
    return services_by_id(records, [&needed](const std::string& key) {
      return needed->contains(key) ? &needed->at(key) : nullptr;
    });
  }
  return needed.error().wrap("cannot find out which images services need");
}

void ImageSupply::note_use(const std::string& key) {
  const std::lock_guard lock(use_mutex_);
  if (used_) used_->insert(key);
}

Status ImageSupply::remove_unneeded(const ImageRecords& records) {
  std::unique_lock lock(use_mutex_);
  used_.emplace();
  lock.unlock();
  const auto needed = needed_by_cluster(records);
  Status status = needed ? ok_status() : Status(needed.error());
  for (const containerd::Image& record : records) {
    if (!status) break;
    const std::string id = record_id(record);
    const std::lock_guard removing(use_mutex_);
    const auto is_used = [this](const std::string& key) { return used_->contains(key); };
    if (needed->contains(id) || std::ranges::any_of(keys_of_record(record), is_used)) continue;
    const Result<bool> removed = images_.names().remove_received(record);
    if (!removed) status = removed.error();
    if (!removed || !*removed) continue;
    events::emit("image", "delete", id, {{"name", id}});
    log::info("images", "removed an image that nothing needs image={} id={}",
              short_image_name(record.name()), id);
  }
  lock.lock();
  used_.reset();
  return status;
}

void ImageSupply::set_refused(const std::string& pull, bool refused) {
  const std::lock_guard lock(refused_mutex_);
  std::erase(refused_, pull);
  if (refused) refused_.push_back(pull);
  if (refused_.size() > kMaxRememberedRefusals) refused_.erase(refused_.begin());
}

bool ImageSupply::was_refused(const std::string& pull) {
  const std::lock_guard lock(refused_mutex_);
  return std::ranges::count(refused_, pull) != 0;
}

}  // namespace shoal::worker
