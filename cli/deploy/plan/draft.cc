#include "cli/deploy/plan/draft.h"

#include <algorithm>
#include <cctype>

#include "base/types/format.h"
#include "model/container/long_names.h"

namespace shoal::cli::deploy {

uint64_t Draft::replicas() const {
  for (const char* path : {"deploy.replicas", "scale"}) {
    if (!at(source, path).is_null()) return number_at(source, path);
  }
  return 1;
}

bool Draft::is_global() const { return text_at(source, "deploy.mode").starts_with("global"); }

bool Draft::has_own_placement() const {
  return is_global() || !members_at(source, "deploy.placement").empty();
}

bool Draft::has_health_check() const {
  const auto test = texts_at(service.spec, format("{}.Healthcheck.Test", kContainerPath));
  return test.empty() ? image.has_health_check : test.front() != "NONE";
}

void Draft::refuse(const std::string& key, const std::string& why) {
  stack.refusals.insert(
      format("services.{}{}{}: {}", service.key, key.empty() ? "" : ".", key, why));
}

void Draft::warn(const std::string& text) { stack.warnings.insert(service.key + ": " + text); }

void Draft::set_in_container(const std::string& path, Value value) {
  put(service.spec, format("{}.{}", kContainerPath, path), std::move(value));
}

void Draft::append(const std::string& path, Value item) {
  Value::Array items = items_at(service.spec, path);
  items.push_back(std::move(item));
  put(service.spec, path, std::move(items));
}

std::string name_for_path(const std::string& prefix, const std::string& path) {
  constexpr size_t kHashDigits = 8;
  // A name of a secret has at most 64 characters.
  constexpr size_t kMaxReadable = 64 - kHashDigits - 1;
  std::string name = prefix + "_" + path.substr(path.rfind('/') + 1);
  name.resize(std::min(name.size(), kMaxReadable));
  std::ranges::replace_if(
      name, [](unsigned char c) { return std::isalnum(c) == 0 && c != '_' && c != '.'; }, '-');
  const std::string hashed = abbreviate_name(prefix + "/" + path);
  return name + "-" + hashed.substr(hashed.size() - kHashDigits);
}

}  // namespace shoal::cli::deploy
