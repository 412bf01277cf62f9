#include "containers/images/image_removal.h"

#include <algorithm>
#include <set>

#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

constexpr std::string_view kLibraryPrefix = "docker.io/library/";
constexpr std::string_view kDanglingPrefix = "docker.io/library/sha256:";

std::string twelve_digits(const std::string& id) { return id.substr(id.find(':') + 1, 12); }

std::string repository_of_name(const std::string& name) {
  const auto parts = parse_image_reference(name);
  return parts ? parts->repository : name;
}

bool is_tag_name(const std::string& name) {
  return !is_dangling_name(name) && name.find('@') == std::string::npos;
}

// One tag and the digests of its repository count as one reference.
bool has_several_references(const std::vector<std::string>& names) {
  std::set<std::string> repositories;
  for (const std::string& name : names) {
    if (!is_dangling_name(name)) repositories.insert(repository_of_name(name));
  }
  return repositories.size() > 1 || std::ranges::count_if(names, is_tag_name) > 1;
}

bool refers_to_id(const std::string& reference, const std::string& id, const std::string& matched) {
  if (is_dangling_name(matched)) return true;
  const auto name = whole_image_name(reference);
  if (name && *name == matched) return false;
  return id.starts_with(reference) || id.starts_with("sha256:" + reference);
}

// Prefers a running container. Returns null if no container uses the image.
const ImageUser* find_image_user(const std::vector<ImageUser>& users, const std::string& id) {
  const ImageUser* found = nullptr;
  for (const ImageUser& user : users) {
    if (user.image_id == id && (found == nullptr || user.running)) found = &user;
  }
  return found;
}

// Returns null if no container of the image was created from this whole name.
const ImageUser* find_name_user(const std::vector<ImageUser>& users, const std::string& id,
                                const std::string& name) {
  for (const ImageUser& user : users) {
    const auto whole = whole_image_name(user.reference);
    if (user.image_id == id && whole && *whole == name) return &user;
  }
  return nullptr;
}

Status check_removal_by_id(const ImageRemoval& request, const std::string& id,
                           const std::vector<std::string>& names, const ImageUser* user) {
  const std::string refusal = "conflict: unable to delete " + twelve_digits(id);
  if (user != nullptr && user->running) {
    return conflict(refusal + " (cannot be forced) - image is being used by running container " +
                    twelve_digits(user->container_id));
  }
  if (request.force) return ok_status();
  if (has_several_references(names)) {
    return conflict(refusal + " (must be forced) - image is referenced in multiple repositories");
  }
  if (user == nullptr) return ok_status();
  return conflict(refusal + " (must be forced) - image is being used by stopped container " +
                  twelve_digits(user->container_id));
}

}  // namespace

std::string dangling_name(const std::string& id) { return std::string(kLibraryPrefix) + id; }

bool is_dangling_name(const std::string& whole_name) {
  constexpr size_t kIdDigits = 64;
  return whole_name.starts_with(kDanglingPrefix) &&
         whole_name.size() == kDanglingPrefix.size() + kIdDigits;
}

Result<RemovalPlan> plan_removal(const ImageRemoval& request, const std::string& id,
                                 const std::vector<std::string>& names, const std::string& matched,
                                 const std::vector<ImageUser>& users) {
  if (request.only_untagged && std::ranges::any_of(names, is_tag_name)) {
    return conflict("image " + twelve_digits(id) + " has a tag");
  }
  const ImageUser* const user = find_image_user(users, id);
  if (request.docker_rules && refers_to_id(request.reference, id, matched)) {
    SHOAL_TRY(check_removal_by_id(request, id, names, user));
    return RemovalPlan{.names = names, .deletes_image = true};
  }
  const auto in_repository = [repository = repository_of_name(matched)](const std::string& name) {
    return repository_of_name(name) == repository;
  };
  const auto is_sibling_tag = [&](const std::string& name) {
    return name != matched && is_tag_name(name) && in_repository(name);
  };
  const bool with_digests =
      request.docker_rules && is_tag_name(matched) && std::ranges::none_of(names, is_sibling_tag);
  RemovalPlan plan;
  bool name_remains = false;
  for (const std::string& name : names) {
    if (name == matched || is_dangling_name(name) || (with_digests && in_repository(name))) {
      plan.names.push_back(name);
    } else {
      name_remains = true;
    }
  }
  const ImageUser* obstacle = user;
  if (name_remains) obstacle = request.docker_rules ? nullptr : find_name_user(users, id, matched);
  if (obstacle != nullptr && !request.force) {
    return conflict("conflict: unable to remove repository reference \"" + request.reference +
                    "\" (must force) - container " + twelve_digits(obstacle->container_id) +
                    " is using its referenced image " + twelve_digits(id) +
                    ": remove the container, or use --force");
  }
  if (name_remains) return plan;
  plan.keep_dangling = request.docker_rules && user != nullptr && user->running;
  plan.deletes_image = !plan.keep_dangling;
  return plan;
}

}  // namespace shoal::worker
