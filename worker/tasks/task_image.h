// Makes the image of a task available on this node.
//
// A pinned image is pulled by its digest, and only if it is missing. For an image that is not
// pinned, the first task of each revision also asks the registry whether the tag was pushed again.
// An image that cannot be pulled, or that is named by its ID, comes from a manager. So does a tag
// that a user has set on a manager, because the registry may have another image of that name. A tag
// that came from a manager is checked against the managers instead of the registry. A tag that a
// user has set on this node is never moved.
//
// Thread rule: the functions that read the catalogue run on its strand. The others block.
#pragma once

#include <string>
#include <vector>

#include "containers/images/images.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

class ImageSupply;

struct TaskImage {
  std::string reference;  // as manager::image_to_run() returns it
  bool refresh = false;   // this tag may stand for a newer image by now
  // The different credentials of the tasks that wait for the image.
  std::vector<manager::RegistryCredentials> logins;
};

// Describes the image for all tasks that wait for it (TaskStep::Kind::kFetch).
TaskImage image_to_fetch(const Catalogue& catalogue, const std::string& reference);
// Describes the image for one task (TaskStep::Kind::kFind).
TaskImage image_to_find(const Catalogue& catalogue, const TaskId& id, const std::string& reference);

// Both return an empty string, as TaskCore::done() expects.
Result<std::string> fetch_task_image(ImageSupply& supply, const TaskImage& image);
// Succeeds if fetch_task_image() would not have to ask a registry or a manager.
Result<std::string> find_task_image(Images& images, const TaskImage& image);

}  // namespace shoal::worker
