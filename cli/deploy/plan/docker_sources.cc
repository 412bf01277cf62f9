#include "cli/deploy/plan/docker_sources.h"

#include <optional>

#include "cli/deploy/plan/draft.h"
#include "model/project_services.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::deploy {
namespace {

struct Replica {
  std::string service;
  std::string number;
};

std::optional<Replica> replica_of(const Value& container, const std::string& stack) {
  if (const Value& compose = at(container, "Compose"); !compose.is_null()) {
    if (text_at(compose, "Project") != stack) return {};
    return Replica{text_at(compose, "Service"), text_at(compose, "Number")};
  }
  // A node of 0.4.0 reports only the container's name.
  const std::string name = text_at(container, "Name");
  const size_t start = stack.size() + 1;
  const size_t end = name.find_last_of("-_");
  if (!name.starts_with(stack) || end == std::string::npos || end <= start) return {};
  return Replica{name.substr(start, end - start), name.substr(end + 1)};
}

std::optional<std::string> source_in(const Value& docker, const std::string& stack,
                                     const std::string& name) {
  if (const Value* const volume = find_item(items_at(docker, "Volumes"), "Name", name)) {
    if (text_at(*volume, "Options.type") == "tmpfs") return {};
    return name;
  }
  for (const Value& container : items_at(docker, "Containers")) {
    const std::optional<Replica> replica = replica_of(container, stack);
    if (!replica) continue;
    const std::string service = manager::project_service_name(stack, replica->service);
    for (const std::string& target : texts_at(container, "AnonymousMounts")) {
      if (name == joined({name_for_path(service, clean_path(target)), ".", replica->number})) {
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
