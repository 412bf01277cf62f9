#include "cli/migrate/node/images.h"

#include "cli/migrate/plan/translation.h"

namespace shoal::cli::migrate {
namespace {

Result<std::optional<Value>> find_image(Engine& engine, const std::string& name) {
  return engine.find("/images/" + url_text(name) + "/json");
}

// `name` ends with a tag.
Status tag_image(Engine& engine, const std::string& image, const std::string& name) {
  const size_t colon = name.rfind(':');
  SHOAL_TRY(engine.post("/images/" + url_text(image) +
                        "/tag?repo=" + url_text(name.substr(0, colon)) +
                        "&tag=" + url_text(name.substr(colon + 1))));
  return ok_status();
}

// Without a tag, Docker would save or pull all images of the repository.
std::string with_tag(const std::string& name) {
  return name.find(':', name.rfind('/') + 1) == std::string::npos ? name + ":latest" : name;
}

Status pipe_image(Engine& docker, Engine& shoal, const std::string& name) {
  const auto save = [&](const Engine::Sink& sink) -> Status {
    SHOAL_TRY(docker.send(
        {.method = "GET", .path = "/images/get?names=" + url_text(name), .download = sink}));
    return ok_status();
  };
  const Result<Value> loaded =
      shoal.follow({.method = "POST", .path = "/images/load?quiet=1", .upload = save});
  return loaded ? ok_status() : loaded.error().wrap("cannot copy image " + name);
}

}  // namespace

Status pull_image(Engine& shoal, const std::string& image, const std::string& registry_auth) {
  if (SHOAL_TRY(find_image(shoal, image))) return ok_status();
  SHOAL_TRY(shoal.follow({.method = "POST",
                          .path = "/images/create?fromImage=" + url_text(with_tag(image)),
                          .registry_auth = registry_auth}));
  return ok_status();
}

Result<bool> copy_image(Engine& docker, Engine& shoal, const std::string& image) {
  const std::optional<Value> original = SHOAL_TRY(find_image(docker, image));
  if (!original) return false;
  const UnpinnedImage names =
      is_pinned(image) ? unpinned_image(image) : UnpinnedImage{with_tag(image), ""};
  const std::optional<Value> own = SHOAL_TRY(find_image(shoal, names.name));
  if (!own || text_at(*own, "Id") != text_at(*original, "Id")) {
    // The tag stays in Docker, because removing an image's last tag also removes its digests.
    if (is_pinned(image)) SHOAL_TRY(tag_image(docker, text_at(*original, "Id"), names.name));
    SHOAL_TRY(pipe_image(docker, shoal, names.name));
  }
  if (!names.tagged.empty() && !SHOAL_TRY(find_image(shoal, names.tagged))) {
    SHOAL_TRY(tag_image(shoal, names.name, names.tagged));
  }
  return true;
}

Result<Value> copy_local_images(Engine& docker, Engine& shoal) {
  const Value images = SHOAL_TRY(docker.get("/images/json"));
  Value::Array copied, left;
  for (const Value& image : items_at(images, "")) {
    for (const std::string& name : texts_at(image, "RepoTags")) {
      if (name.starts_with("<none>")) continue;
      const std::optional<Value> own = SHOAL_TRY(find_image(shoal, name));
      if (!own && items_at(image, "RepoDigests").empty()) {
        SHOAL_TRY(pipe_image(docker, shoal, name));
        copied.emplace_back(name);
      } else if (!own) {
        left.emplace_back(name);
      }
    }
  }
  return Value::object({{"Copied", std::move(copied)}, {"Left", std::move(left)}});
}

}  // namespace shoal::cli::migrate
