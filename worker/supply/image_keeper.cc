#include "worker/supply/image_keeper.h"

#include <pthread.h>

#include "base/runtime/log.h"
#include "containers/engine/containers.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

// A manager starts to copy the image of a new service within this time.
constexpr Duration kReplicaInterval = std::chrono::seconds(2);
// A node that has received images looks for unused ones at this interval.
constexpr Duration kScanInterval = std::chrono::seconds(10);

// An image from a registry is copied only once a node has had to get it from a manager.
bool is_worth_copying(const supply::Offer& offer) {
  return !offer.registry_tag() && (!offer.from_registry() || offer.was_supplied());
}

}  // namespace

void ImageKeeper::Schedule::reset() {
  backoff.reset();
  due = {};
}

bool ImageKeeper::Schedule::take_turn() {
  const auto now = std::chrono::steady_clock::now();
  if (now < due) return false;
  due = now + backoff.next();
  return true;
}

ImageKeeper::ImageKeeper(ImageSupply& supply, Containers& containers)
    : supply_(supply), containers_(containers), thread_([this] { run(); }) {}

void ImageKeeper::wake() {
  const std::lock_guard lock(mutex_);
  woken_ = true;
  wake_.notify_all();
}

void ImageKeeper::run() {
  pthread_setname_np(pthread_self(), "shoal-images");
  const std::stop_token stop = containers_.stop_token();
  while (!stop.stop_requested()) {
    const SupplyPorts::Role role = supply_.ports().role();
    if (role.is_manager) {
      copy_if_due();
    } else {
      needed_.reset();
      health_.clear();
    }
    if (const Status removed = role.in_cluster ? remove_if_due() : ok_status(); !removed) {
      log::debug("images", "cannot remove received images error={}", removed.error().message);
    }
    std::unique_lock lock(mutex_);
    wake_.wait_for(lock, stop, role.is_manager ? kReplicaInterval : kScanInterval,
                   [this] { return std::exchange(woken_, false); });
  }
}

void ImageKeeper::copy_if_due() {
  const SupplyPorts::Needed needed = supply_.ports().needed(false);
  if (!needed) return;
  if (!needed_ || (needed_ != *needed && *needed_ != **needed)) {
    copying_.reset();
    removing_.reset();
  }
  needed_ = *needed;
  if (!copying_.take_turn()) return;
  const Status copied = copy_images(*needed_);
  if (copied || containers_.is_stopping()) return health_.clear();
  health_.raise({Code::kImageCopyFailed, copied.error().message,
                 "shoald keeps retrying; until then the image is lost if the other managers are"});
}

// Copies all images that it can, and returns the first failure.
Status ImageKeeper::copy_images(const manager::NeededImages& needed) {
  const ImageSources managers = supply_.ports().managers();
  if (managers.empty() || needed.by_key().empty()) return ok_status();
  // Without containerd, the copies fail below, which is only worth a warning if there are any.
  const auto listed = supply_.images().names().list();
  const ImageRecords held = listed ? *listed : ImageRecords();
  std::vector<std::string> keys;
  for (const auto& [key, need] : needed.by_key()) {
    const auto own = find_record(held, key);
    if (!own || (manager::is_tag_key(key) && is_received(*own))) keys.push_back(key);
  }
  Status first = ok_status();
  for (const auto& [key, image] :
       look_up_images(managers, keys, held, containers_.stop_token()).offers) {
    if (!is_worth_copying(image.offer) || containers_.is_stopping()) continue;
    const Status copied = listed ? supply_.receive(image) : Status(listed.error());
    if (copied || !first) continue;
    first = Error(copied.error().code,
                  "this manager cannot copy the image " + short_image_name(key) + " of service " +
                      needed.find(key)->service + " (" + copied.error().message + ")");
  }
  return first;
}

Status ImageKeeper::remove_if_due() {
  if (const uint64_t count = supply_.received_count(); count != received_count_) {
    received_count_ = count;
    holds_received_ = true;
    removing_.reset();
  }
  const auto now = std::chrono::steady_clock::now();
  if (!holds_received_ || now < next_scan_) return ok_status();
  next_scan_ = now + kScanInterval;
  const ImageRecords all = SHOAL_TRY(supply_.images().names().list());
  holds_received_ = std::ranges::any_of(all, is_received);
  if (!holds_received_) return ok_status();

  containers::ListRequest every;
  every.set_all(true);
  const containers::ListResponse list = SHOAL_TRY(containers_.reports().list(every));
  std::set<std::string> used;
  for (const containers::Container& each : list.containers()) used.insert(each.image_digest());
  ImageRecords unused;
  std::set<std::string> names;
  for (const containerd::Image& record : all) {
    if (!is_received(record) || used.contains(record_id(record))) continue;
    *unused.Add() = record;
    names.insert(record.name());
  }
  if (std::exchange(unused_, names) != names) removing_.reset();
  return unused.empty() || !removing_.take_turn() ? ok_status() : supply_.remove_unneeded(unused);
}

}  // namespace shoal::worker
