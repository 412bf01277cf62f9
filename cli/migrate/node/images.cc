#include "cli/migrate/node/images.h"

#include "base/runtime/file_tree.h"
#include "base/types/format.h"
#include "cli/migrate/plan/copies.h"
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

Status pipe_image(Engine& from, Engine& to, const std::string& name) {
  const auto save = [&](const Engine::Sink& sink) -> Status {
    SHOAL_TRY(from.send(
        {.method = "GET", .path = "/images/get?names=" + url_text(name), .download = sink}));
    return ok_status();
  };
  const Result<Value> loaded =
      to.follow({.method = "POST", .path = "/images/load?quiet=1", .upload = save});
  return loaded ? ok_status() : loaded.error().wrap("cannot copy image " + name);
}

// The ID is the digest of the configuration in one image store, and of the manifest in the other.
bool same_image(const Value& one, const Value& other) {
  constexpr size_t kWholeSeconds = sizeof "2006-01-02T15:04:05" - 1;
  const auto essence = [](const Value& image) {
    std::vector<std::string> parts = {text_at(image, "Created").substr(0, kWholeSeconds),
                                      text_at(image, "Config.User"),
                                      text_at(image, "Config.WorkingDir")};
    for (const char* path : {"RootFS.Layers", "Config.Env", "Config.Entrypoint", "Config.Cmd"}) {
      parts.push_back(array_of(texts_at(image, path)).json());
    }
    return parts;
  };
  return text_at(one, "Id") == text_at(other, "Id") || essence(one) == essence(other);
}

std::string name_by_id(const std::string& name, const Value& image) {
  return unpinned_image(name + "@" + text_at(image, "Id")).name;
}

Status copy_missing_image(Engine& docker, Engine& shoal, const Value& image) {
  const std::string root = text_at(SHOAL_TRY(shoal.get("/info")), "DockerRootDir");
  // containerd stores the archive's layers, and unpacks them too.
  const uint64_t needed = 2 * number_at(image, "Size") + kSpareBytes;
  for (const std::string& path : {root, std::string("/var/lib/containerd")}) {
    if (SHOAL_TRY(free_space(path)).bytes >= needed) continue;
    return resource_exhausted(format("{} has no room for image {}", path, text_at(image, "Name")));
  }
  const std::string name = text_at(image, "CopyName");
  if (name != text_at(image, "Name")) SHOAL_TRY(tag_image(docker, text_at(image, "Id"), name));
  return pipe_image(docker, shoal, name);
}

}  // namespace

Status pull_image(Engine& engine, const std::string& image, const std::string& registry_auth) {
  if (SHOAL_TRY(find_image(engine, image))) return ok_status();
  SHOAL_TRY(engine.follow({.method = "POST",
                           .path = "/images/create?fromImage=" + url_text(with_tag(image)),
                           .registry_auth = registry_auth}));
  return ok_status();
}

Result<Value> copy_image(Engine& docker, Engine& shoal, const std::string& image) {
  const std::optional<Value> original = SHOAL_TRY(find_image(docker, image));
  Value result = Value::object({{"Found", original.has_value()}});
  if (!original) return result;
  const UnpinnedImage names =
      is_pinned(image) ? unpinned_image(image) : UnpinnedImage{with_tag(image), ""};
  const std::optional<Value> own = SHOAL_TRY(find_image(shoal, names.name));
  if (!own || !same_image(*own, *original)) {
    if (own) {
      const std::string kept = name_by_id(names.name, *own);
      SHOAL_TRY(tag_image(shoal, names.name, kept));
      put(result, "Notes", Value::array({"Shoal's other image of that name is now " + kept + "."}));
    }
    // The tag stays in Docker, because removing an image's last tag also removes its digests.
    if (is_pinned(image)) SHOAL_TRY(tag_image(docker, text_at(*original, "Id"), names.name));
    SHOAL_TRY(pipe_image(docker, shoal, names.name));
  }
  if (!names.tagged.empty() && !SHOAL_TRY(find_image(shoal, names.tagged))) {
    SHOAL_TRY(tag_image(shoal, names.name, names.tagged));
  }
  return result;
}

Result<bool> return_image(Engine& docker, Engine& shoal, const std::string& image) {
  if (SHOAL_TRY(find_image(docker, image))) return true;
  const std::string name = is_pinned(image) ? unpinned_image(image).name : with_tag(image);
  if (!SHOAL_TRY(find_image(shoal, name))) return false;
  SHOAL_TRY(pipe_image(shoal, docker, name));
  return SHOAL_TRY(find_image(docker, image)).has_value();
}

Result<Value> missing_images(Engine& docker, Engine& shoal) {
  const Value images = SHOAL_TRY(docker.get("/images/json"));
  Value missing = Value::array();
  for (const Value& image : items_at(images, "")) {
    for (const std::string& name : texts_at(image, "RepoTags")) {
      if (name.starts_with("<none>") || is_pinned(name)) continue;
      std::string copy = name;
      if (const std::optional<Value> own = SHOAL_TRY(find_image(shoal, name))) {
        const std::optional<Value> original = SHOAL_TRY(find_image(docker, name));
        copy = name_by_id(name, image);
        if (!original || same_image(*own, *original)) continue;
        if (SHOAL_TRY(find_image(shoal, copy))) continue;
      }
      missing.push(Value::object({{"Name", name},
                                  {"Id", at(image, "Id")},
                                  {"Size", at(image, "Size")},
                                  {"CopyName", copy}}));
    }
  }
  return missing;
}

Result<Value> copy_missing_images(Engine& docker, Engine& shoal) {
  const Value images = SHOAL_TRY(missing_images(docker, shoal));
  Value::Array copied, left, notes;
  for (const Value& image : items_at(images, "")) {
    if (const Status done = copy_missing_image(docker, shoal, image)) {
      copied.push_back(at(image, "CopyName"));
    } else {
      left.push_back(at(image, "Name"));
      notes.emplace_back(done.error().message);
    }
  }
  return Value::object({{"Copied", copied}, {"Left", left}, {"Notes", notes}});
}

}  // namespace shoal::cli::migrate
