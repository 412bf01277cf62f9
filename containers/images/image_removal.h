// Decides what a request to remove an image deletes. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal::worker {

// An image that has no name is stored under its ID. This returns that whole name.
std::string dangling_name(const std::string& id);
bool is_dangling_name(const std::string& whole_name);

struct ImageUser {
  std::string container_id;
  std::string image_id;
  bool running = false;
  std::string reference{};  // the image as the container's creator named it
};

struct ImageRemoval {
  std::string reference;
  bool force = false;
  // With Docker's rules, an ID stands for all names of the image, the last tag of a repository
  // takes the repository's digests along, and the image of a running container is never deleted.
  // Without them, exactly one name is removed, and the name that a container was created from
  // needs force even if the image has other names.
  bool docker_rules = false;
  bool only_untagged = false;  // An image that has a tag is a conflict.
  // The names of services, by the image IDs that they are pinned to. Deleting one needs force.
  std::map<std::string, std::string> pinned_by{};
};

struct RemovalPlan {
  std::vector<std::string> names;  // the whole names to remove
  bool keep_dangling = false;      // No name remains, but a container still needs the image.
  bool deletes_image = false;
};

// `names` are all whole names of the image `id`, and `matched` is the one that the request's
// reference found. Fails with kConflict in Docker's words.
Result<RemovalPlan> plan_removal(const ImageRemoval& request, const std::string& id,
                                 const std::vector<std::string>& names, const std::string& matched,
                                 const std::vector<ImageUser>& users);

}  // namespace shoal::worker
