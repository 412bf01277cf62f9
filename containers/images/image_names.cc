#include "containers/images/image_names.h"

#include <algorithm>
#include <optional>
#include <set>

#include "base/types/error_reason.h"
#include "containers/images/image_writer.h"
#include "containers/oci/image_platform.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

constexpr std::string_view kImageIdPrefix = "sha256:";
constexpr size_t kMinIdDigits = 4;
// A record REPOSITORY@DIGEST has this label if no user asked for that name.
constexpr char kEarlierDigestLabel[] = "shoal.earlier-digest";

bool has_repository_digest(const containerd::Image& image, const ImageReference& wanted) {
  if (wanted.digest.empty()) return false;
  if (image.target().digest() != wanted.digest &&
      record_label(image, image_label::kDigest) != wanted.digest &&
      !image.name().ends_with("@" + wanted.digest)) {
    return false;
  }
  const auto own = parse_image_reference(image.name());
  return own && own->repository == wanted.repository;
}

// Returns null if there is no such record.
const containerd::Image* record_named(const ImageRecords& all, const std::string& name) {
  const auto found = std::ranges::find(all, name, &containerd::Image::name);
  return found == all.end() ? nullptr : &*found;
}

std::vector<std::string> names_of_image(const ImageRecords& all, const std::string& id) {
  std::vector<std::string> names;
  for (const containerd::Image& record : all) {
    if (record_id(record) == id) names.push_back(record.name());
  }
  return names;
}

// Returns how many records keep the image of `like` for at least as long as `like` would. A
// received record does not count for a user's image, because it is removed automatically.
ptrdiff_t count_keepers(const ImageRecords& all, const containerd::Image& like) {
  return std::ranges::count_if(all, [&like](const containerd::Image& each) {
    return record_id(each) == record_id(like) && (is_received(like) || !is_received(each));
  });
}

// The registry that an image came from need not have it under the new name.
containerd::Image renamed_record(containerd::Image record, const std::string& name) {
  record.set_name(name);
  record.mutable_labels()->erase(image_label::kOrigin);
  record.mutable_labels()->erase(kEarlierDigestLabel);
  return record;
}

// Returns the record that keeps the digest or the image of `old` when `next` takes its name.
std::optional<containerd::Image> record_to_keep(containerd::Image old,
                                                const containerd::Image& next,
                                                const ImageRecords& all) {
  const std::string id = record_id(old);
  if (id.empty()) return std::nullopt;
  const bool moves = id != record_id(next);
  const std::string by_digest = record_digest_name(old);
  // The platforms of one index share its digest, which must keep finding this host's image.
  const bool is_native = platform_warning(record_label(old, image_label::kPlatform)).empty();
  const bool loses_digest = by_digest != record_digest_name(next) || (moves && is_native);
  if (loses_digest && !by_digest.empty() && record_named(all, by_digest) == nullptr) {
    old.set_name(by_digest);
    (*old.mutable_labels())[kEarlierDigestLabel] = "true";
    return old;
  }
  if (!moves || count_keepers(all, old) != 1) return std::nullopt;
  return renamed_record(std::move(old), dangling_name(id));
}

}  // namespace

std::string record_label(const containerd::Image& record, const char* name) {
  const auto found = record.labels().find(name);
  return found == record.labels().end() ? std::string() : found->second;
}

std::string record_id(const containerd::Image& record) {
  return record_label(record, image_label::kConfig);
}

std::string record_digest(const containerd::Image& record) {
  const std::string digest = record_label(record, image_label::kDigest);
  return digest.empty() ? record.target().digest() : digest;
}

std::string record_tag_name(const containerd::Image& record) {
  const bool tagged =
      !is_dangling_name(record.name()) && record.name().find('@') == std::string::npos;
  return tagged ? record.name() : "";
}

std::string record_digest_name(const containerd::Image& record) {
  const auto name = parse_image_reference(record.name());
  if (!name) return "";
  if (!name->digest.empty()) return name->repository + "@" + name->digest;
  if (record_label(record, image_label::kOrigin).empty()) return "";
  return name->repository + "@" + record_digest(record);
}

bool is_received(const containerd::Image& record) {
  return record.labels().contains(image_label::kReceived);
}

bool is_earlier_digest(const ImageRecords& all, const containerd::Image& record) {
  return record.labels().contains(kEarlierDigestLabel) && record_tag_name(record).empty() &&
         std::ranges::any_of(all, [&record](const containerd::Image& each) {
           return record_id(each) == record_id(record) && !record_tag_name(each).empty();
         });
}

Result<containerd::Image> find_record(const ImageRecords& all, const std::string& reference) {
  const std::string name = SHOAL_TRY(whole_image_name(reference));
  const ImageReference parts = SHOAL_TRY(parse_image_reference(reference));
  const std::string id =
      reference.starts_with(kImageIdPrefix) ? reference : std::string(kImageIdPrefix) + reference;
  const bool may_be_id = id.size() >= kImageIdPrefix.size() + kMinIdDigits;
  // An exact name wins over a digest or an ID.
  const containerd::Image* found = record_named(all, name);
  if (found == nullptr) {
    std::set<std::string> ids;
    for (const containerd::Image& record : all) {
      if (may_be_id && record_id(record).starts_with(id)) {
        ids.insert(record_id(record));
        found = &record;
      } else if (has_repository_digest(record, parts)) {
        found = &record;
      }
    }
    if (ids.size() > 1) {
      return invalid_argument("several images have an ID that starts with " + reference +
                              ": give more digits");
    }
  }
  if (found == nullptr) {
    return not_found("No such image: " + short_image_name(name) +
                     ": add it with `shoal pull`, `shoal load` or `shoal import`")
        .because(ErrorReason::kNoSuchImage, short_image_name(name));
  }
  if (!record_id(*found).empty()) return *found;
  return conflict("image " + short_image_name(found->name()) +
                  " was added to containerd by another program: add it again with `shoal load` "
                  "or `shoal pull`");
}

const char* registry_origin(const std::string& name, bool insecure) {
  return insecure || is_of_local_registry(name) ? image_label::kFromInsecureRegistry
                                                : image_label::kFromRegistry;
}

Result<std::string> new_image_name(const std::string& text) {
  std::string name = SHOAL_TRY(whole_image_name(text));
  if (!name.starts_with(dangling_name(std::string(kImageIdPrefix)))) return name;
  return invalid_argument(
      "refusing to create an ambiguous tag using digest algorithm as name: choose a repository "
      "other than sha256");
}

Result<ImageRecords> ImageNames::list() const {
  auto response = SHOAL_TRY(containerd_.call(kListImages, containerd::ListImagesRequest()));
  return std::move(*response.mutable_images());
}

Status ImageNames::put(const containerd::Image& record) {
  containerd::CreateImageRequest create;
  *create.mutable_image() = record;
  const auto created = containerd_.call(kCreateImage, create);
  if (created) return ok_status();
  if (created.error().code != ErrorClass::kAlreadyExists) return created.error();
  containerd::UpdateImageRequest update;
  *update.mutable_image() = record;
  SHOAL_TRY(containerd_.call(kUpdateImage, update));
  return ok_status();
}

Status ImageNames::erase(const std::string& name, bool collect) {
  containerd::DeleteImageRequest request;
  request.set_name(name);
  request.set_sync(collect);
  SHOAL_TRY(containerd_.call(kDeleteImage, request));
  return ok_status();
}

Status ImageNames::bind(const containerd::Image& record) {
  const std::lock_guard lock(mutex_);
  const ImageRecords all = SHOAL_TRY(list());
  return bind_locked(record, all);
}

Status ImageNames::bind_locked(const containerd::Image& record, const ImageRecords& all) {
  const std::string id = record_id(record);
  if (is_dangling_name(record.name())) {
    return count_keepers(all, record) == 0 ? put(record) : ok_status();
  }
  if (const containerd::Image* const old = record_named(all, record.name())) {
    const bool is_registry_tag =
        !record_tag_name(*old).empty() && !record_digest_name(*old).empty();
    if (is_received(record) && !is_received(*old) && !is_registry_tag) return ok_status();
    if (const auto kept = record_to_keep(*old, record, all)) SHOAL_TRY(put(*kept));
  }
  SHOAL_TRY(put(record));
  const containerd::Image* const dangling = record_named(all, dangling_name(id));
  if (dangling == nullptr || (is_received(record) && !is_received(*dangling))) return ok_status();
  return erase(dangling_name(id), false);
}

Result<std::string> ImageNames::tag(const std::string& reference, const std::string& name) {
  const std::lock_guard lock(mutex_);
  const ImageRecords all = SHOAL_TRY(list());
  containerd::Image source = SHOAL_TRY(find_record(all, reference));
  source.mutable_labels()->erase(image_label::kReceived);
  const containerd::Image* const old = record_named(all, name);
  if (old == nullptr || record_id(*old) != record_id(source) || is_received(*old)) {
    SHOAL_TRY(bind_locked(renamed_record(source, name), all));
  }
  return record_id(source);
}

Status ImageNames::note_push(const containerd::Image& record, const std::string& digest,
                             const char* origin) {
  const std::lock_guard lock(mutex_);
  const ImageRecords all = SHOAL_TRY(list());
  const containerd::Image* const current = record_named(all, record.name());
  if (current == nullptr || record_id(*current) != record_id(record)) return ok_status();
  containerd::Image pushed = *current;
  pushed.mutable_labels()->erase(image_label::kReceived);
  (*pushed.mutable_labels())[image_label::kDigest] = digest;
  (*pushed.mutable_labels())[image_label::kOrigin] = origin;
  return bind_locked(pushed, all);
}

Result<ImageNames::Removed> ImageNames::remove(const ImageRemoval& request,
                                               const std::vector<ImageUser>& users) {
  const std::lock_guard lock(mutex_);
  const ImageRecords all = SHOAL_TRY(list());
  // Without Docker's rules, earlier digests do not count as names, and go with the image.
  const bool counts_all = request.docker_rules || request.reference.find('@') != std::string::npos;
  ImageRecords counted;
  for (const containerd::Image& record : all) {
    if (counts_all || !is_earlier_digest(all, record)) *counted.Add() = record;
  }
  const containerd::Image matched = SHOAL_TRY(find_record(counted, request.reference));
  const std::string id = record_id(matched);
  RemovalPlan plan =
      SHOAL_TRY(plan_removal(request, id, names_of_image(counted, id), matched.name(), users));
  if (plan.deletes_image) plan.names = names_of_image(all, id);
  if (plan.deletes_image && !request.force && request.pinned_by.contains(id)) {
    return conflict("conflict: unable to delete " + request.reference +
                    " (must be forced) - service " + request.pinned_by.at(id) +
                    " or its rollback is pinned to this image, and nodes get it from the managers");
  }
  if (plan.keep_dangling) {
    SHOAL_TRY(put(renamed_record(matched, dangling_name(id))));
    std::erase(plan.names, dangling_name(id));
  }
  Removed removed{.image_deleted = plan.deletes_image};
  for (const std::string& name : plan.names) {
    SHOAL_TRY(erase(name, plan.deletes_image && name == plan.names.back()));
    removed.records.push_back(*record_named(all, name));
  }
  return removed;
}

Result<bool> ImageNames::remove_received(const containerd::Image& record) {
  const std::lock_guard lock(mutex_);
  const ImageRecords all = SHOAL_TRY(list());
  const containerd::Image* const current = record_named(all, record.name());
  if (current == nullptr || !is_received(*current) || record_id(*current) != record_id(record)) {
    return false;
  }
  SHOAL_TRY(erase(record.name(), false));
  return true;
}

}  // namespace shoal::worker
