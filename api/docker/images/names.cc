#include "api/docker/images/names.h"

#include "base/types/error_reason.h"

namespace shoal::api::docker {
namespace {

std::string without_tag_or_digest(const std::string& name) {
  return name.substr(0, name.find_first_of(":@", name.rfind('/') + 1));
}

// A Docker client's credentials come from `docker login`, so the remedy must name that command.
void name_docker_login(Error& error) {
  const std::string command = "`shoal login " + error.subject + "`";
  const size_t at = error.message.rfind(command);
  if (at == std::string::npos) return;
  error.message.replace(at, command.size(), "`docker login " + error.subject + "`");
}

}  // namespace

bool has_tag_or_digest(const std::string& name) { return without_tag_or_digest(name) != name; }

Result<std::string> name_with_tag(const std::string& name, const std::string& tag) {
  if (tag.empty()) return name;
  if (tag.find_first_of("/@") != std::string::npos) {
    return invalid_argument("invalid tag format: a tag cannot contain / or @");
  }
  if (tag.find(':') != std::string::npos) return without_tag_or_digest(name) + "@" + tag;
  const size_t digest = name.find('@');
  return without_tag_or_digest(name) + ":" + tag + (digest == name.npos ? "" : name.substr(digest));
}

Error image_error(Error error) {
  if (error.reason == ErrorReason::kNoSuchImage) error.message = "No such image: " + error.subject;
  if (error.reason == ErrorReason::kRegistryDeniedAccess ||
      error.reason == ErrorReason::kRegistryNeedsLogin) {
    name_docker_login(error);
  }
  return error;
}

// A 401 would make the docker client ask for a password, and a 503 means that there is no swarm.
Error registry_failure(Error error) {
  if (error.code == ErrorClass::kUnauthenticated) error = error.wrap("unauthorized");
  if (error.code == ErrorClass::kUnauthenticated || error.code == ErrorClass::kUnavailable) {
    error.code = ErrorClass::kInternal;
  }
  return image_error(std::move(error));
}

Error pull_failure(const Error& error, const std::string& name) {
  if (error.reason == ErrorReason::kRegistryDeniedAccess) {
    return not_found(
        "pull access denied for " + without_tag_or_digest(name) +
        ", repository does not exist or may require 'docker login': " + image_error(error).message);
  }
  if (error.reason == ErrorReason::kNotInRegistry) {
    return error.wrap("manifest for " + name + " not found");
  }
  return registry_failure(error);
}

}  // namespace shoal::api::docker
