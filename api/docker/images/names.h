// Image names as requests spell them, and the errors about images in Docker's words.
#pragma once

#include <string>

#include "base/types/result.h"

namespace shoal::api::docker {

bool has_tag_or_digest(const std::string& name);
// Combines a name with the query's `tag`, which may be empty or a digest, and replaces the name's
// own tag.
Result<std::string> name_with_tag(const std::string& name, const std::string& tag);

// Leaves only "No such image: NAME" of the error for a missing image, and names `docker login`
// where the backend recommends `shoal login`.
Error image_error(Error error);
// Returns a registry's error with the class whose HTTP status Docker uses for it.
Error registry_failure(Error error);
// Like registry_failure(), and also begins with the words that clients look for after a pull.
Error pull_failure(const Error& error, const std::string& name);

template <typename T>
Result<T> with_image_error(Result<T> result) {
  if (result) return result;
  return image_error(result.error());
}

}  // namespace shoal::api::docker
