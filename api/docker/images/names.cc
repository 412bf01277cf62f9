#include "api/docker/images/names.h"

namespace shoal::api::docker {
namespace {

std::string without_tag_or_digest(const std::string& name) {
  return name.substr(0, name.find_first_of(":@", name.rfind('/') + 1));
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
  std::string& message = error.message;
  if (message.starts_with("No such image: ")) message = message.substr(0, message.find(": add it"));
  if (const size_t at = message.find("`shoal login"); at != message.npos) {
    message.replace(at, std::string_view("`shoal").size(), "`docker");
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
  const auto says = [&error](const char* text) {
    return error.message.find(text) != std::string::npos;
  };
  if (error.code == ErrorClass::kUnauthenticated && says("denied access")) {
    return not_found("pull access denied for " + without_tag_or_digest(name) +
                     ", repository does not exist or may require 'docker login'");
  }
  if (error.code == ErrorClass::kNotFound && says("not found in registry")) {
    return error.wrap("manifest for " + name + " not found");
  }
  return registry_failure(error);
}

}  // namespace shoal::api::docker
