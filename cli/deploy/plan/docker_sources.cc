#include "cli/deploy/plan/docker_sources.h"

#include <optional>

#include "base/types/format.h"
#include "cli/deploy/plan/draft.h"
#include "model/project_services.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::deploy {
namespace {

std::optional<std::string> source_in(const Value& docker, const std::string& stack,
                                     const std::string& name) {
  if (const Value* const volume = find_item(items_at(docker, "Volumes"), "Name", name)) {
    if (text_at(*volume, "Options.type") == "tmpfs") return {};
    return name;
  }
  for (const Value& container : items_at(docker, "Containers")) {
    if (text_at(container, "Compose.Project") != stack) continue;
    const std::string service =
        manager::project_service_name(stack, text_at(container, "Compose.Service"));
    const std::string number = text_at(container, "Compose.Number");
    for (const std::string& target : texts_at(container, "AnonymousMounts")) {
      if (name == format("{}.{}", name_for_path(service, clean_path(target)), number)) {
        return entry_at(container, "Compose.Anonymous", target);
      }
    }
  }
  return {};
}

}  // namespace

std::vector<DockerVolume> docker_sources(const Facts& facts, const std::string& stack,
                                         const std::string& name) {
  std::vector<DockerVolume> found;
  for (const auto& [node, survey] : facts.surveys) {
    if (const auto source = source_in(at(survey, "Docker"), stack, name)) {
      found.push_back({name, *source, node});
    }
  }
  return found;
}

}  // namespace shoal::cli::deploy
