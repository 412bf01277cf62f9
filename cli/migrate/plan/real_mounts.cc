#include "cli/migrate/plan/real_mounts.h"

#include <algorithm>
#include <map>

#include "base/types/format.h"
#include "cli/migrate/plan/copies.h"

namespace shoal::cli::migrate {
namespace {

constexpr char kDriverConfigPath[] = "VolumeOptions.DriverConfig";

bool contradicts(const Value& config, const Value& volume) {
  const std::string driver = text_at(volume, "Driver");
  const std::string wanted = text_at(config, "Name");
  // A plugin has several spellings, and need not report its options.
  if (!wanted.empty() && (wanted == "local") != (driver == "local")) return true;
  const Value::Object& options = members_at(config, "Options");
  if (driver != "local" || options.empty()) return false;
  return options.size() != members_at(volume, "Options").size() ||
         std::ranges::any_of(options, [&volume](const auto& option) {
           const std::string text = option.second.text();
           return text.find("{{") == std::string::npos &&
                  text != entry_at(volume, "Options", option.first);
         });
}

// Returns a mount's volumes by "NAME on HOST". All hosts count if the service has no task.
std::map<std::string, const Value*> volumes_behind(const Value& mount, Service service,
                                                   const Situation& situation) {
  put(service.spec, kMountsPath, Value::Array(1, mount));
  std::map<std::string, const Value*> volumes;
  for (const Host& host : situation.hosts) {
    if (!service.nodes.empty() && std::ranges::count(service.nodes, host.swarm_node) == 0) continue;
    for (const std::string& name : situation.volumes_on(service, host.swarm_node)) {
      const Value* const volume = find_item(items_at(host.docker, "Volumes"), "Name", name);
      if (volume != nullptr) volumes[format("{} on {}", name, host.name)] = volume;
    }
  }
  return volumes;
}

void follow_volumes(const std::map<std::string, const Value*>& volumes, Value& mount,
                    Remarks& remarks) {
  const auto older = std::ranges::find_if(volumes, [&mount](const auto& each) {
    return contradicts(at(mount, kDriverConfigPath), *each.second);
  });
  if (older == volumes.end()) return;
  const Value& volume = *older->second;
  const std::string cause = format(
      "Docker ignores the driver and options of its mount at {}, because volume {} was created "
      "with others. ",
      text_at(mount, "Target"), older->first);
  for (const auto& [name, other] : volumes) {
    if (same_definition(volume, *other)) continue;
    return remarks.refusals.push_back(
        format("{}Volume {} differs from that one. Deploy the mount without a driver and options "
               "first, so that each task keeps its volume.",
               cause, name));
  }
  put(mount, kDriverConfigPath,
      Value::object(
          {{"Name", text_at(volume, "Driver")}, {"Options", members_at(volume, "Options")}}));
  remarks.differences.push_back(cause +
                                "The mount gets those of the volume, and keeps its files. Make the "
                                "same change in the stack file before you deploy it again.");
}

// The tasks that a paused update has not reached still have the mounts of the previous spec.
void refuse_dropped_volumes(const Service& service, const Situation& situation, Remarks& remarks) {
  for (const Host& host : situation.hosts) {
    const std::set<std::string> named = situation.volumes_on(service, host.swarm_node);
    for (const Value& container : items_at(host.docker, "Containers")) {
      if (text_at(container, "Service") != service.name) continue;
      for (const std::string& name : texts_at(container, "Volumes")) {
        if (named.contains(name)) continue;
        remarks.refusals.push_back(
            format("Its task on {} runs with volume {}, which its paused update takes away. Roll "
                   "that update back or complete it.",
                   host.name, name));
      }
    }
  }
}

}  // namespace

void follow_real_mounts(const Service& service, const Situation& situation, Value& spec,
                        Remarks& remarks) {
  if (service.paused) refuse_dropped_volumes(service, situation, remarks);
  Value::Array mounts = items_at(spec, kMountsPath);
  for (Value& mount : mounts) {
    if (at(mount, kDriverConfigPath).is_null()) continue;
    follow_volumes(volumes_behind(mount, service, situation), mount, remarks);
  }
  if (!mounts.empty()) put(spec, kMountsPath, std::move(mounts));
}

}  // namespace shoal::cli::migrate
