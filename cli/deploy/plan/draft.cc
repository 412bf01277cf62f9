#include "cli/deploy/plan/draft.h"

#include <algorithm>

#include "base/types/format.h"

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

std::set<std::string> Draft::conditions_of_dependents() const {
  std::set<std::string> conditions;
  for (const auto& [key, other] : members_at(project.model, "services")) {
    const Value* const dependency = at(other, "depends_on").find(service.key);
    if (dependency != nullptr) conditions.insert(text_at(*dependency, "condition"));
  }
  return conditions;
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

}  // namespace shoal::cli::deploy
