#include "cli/migrate/node/survey.h"

#include <algorithm>

#include "base/types/format.h"

namespace shoal::cli::migrate {
namespace {

constexpr char kAllContainers[] = "/containers/json?all=1";

Value container_summary(const Value& container) {
  Value::Array volumes, anonymous, binds, networks;
  Value compose = Value::object({{"Project", compose_label(container, "project")},
                                 {"Service", compose_label(container, "service")},
                                 {"Number", compose_label(container, "container-number")}});
  for (const Value& mount : items_at(container, "Mounts")) {
    if (text_at(mount, "Type") == "bind") binds.emplace_back(text_at(mount, "Source"));
    if (text_at(mount, "Type") != "volume") continue;
    if (is_anonymous_volume(text_at(mount, "Name"))) {
      anonymous.emplace_back(text_at(mount, "Destination"));
      put_entry(compose, "Anonymous", text_at(mount, "Destination"), text_at(mount, "Name"));
    } else {
      volumes.emplace_back(text_at(mount, "Name"));
    }
  }
  for (const auto& network : members_at(container, "NetworkSettings.Networks")) {
    networks.emplace_back(network.first);
  }
  if (text_at(compose, "Project").empty()) compose = Value::Object();
  return Value::object({{"Name", container_name(container)},
                        {"Compose", std::move(compose)},
                        {"Service", entry_at(container, "Labels", kServiceLabel)},
                        {"Running", !has_stopped(container)},
                        {"Networks", std::move(networks)},
                        {"Volumes", std::move(volumes)},
                        {"Binds", std::move(binds)},
                        {"AnonymousMounts", std::move(anonymous)}});
}

Value::Array special_registries(const Value& info) {
  Value::Array registries = items_at(info, "RegistryConfig.Mirrors");
  for (const auto& [name, index] : members_at(info, "RegistryConfig.IndexConfigs")) {
    if (!flag_at(index, "Secure")) registries.emplace_back(name);
  }
  return registries;
}

}  // namespace

bool has_stopped(const Value& container) {
  const std::string state = text_at(container, "State");
  // Docker reports "removing" only once the process has ended, also for a forced removal.
  return state == "exited" || state == "dead" || state == "created" || state == "removing";
}

std::string container_name(const Value& container) {
  const std::vector<std::string> names = texts_at(container, "Names");
  return names.empty() || names.front().empty() ? text_at(container, "Id")
                                                : names.front().substr(1);
}

std::string compose_label(const Value& container, const std::string& key) {
  // Other containers inherit some of these labels from an image that Compose has built.
  if (entry_at(container, "Labels", "com.docker.compose.oneoff") != "False") return "";
  return entry_at(container, "Labels", "com.docker.compose." + key);
}

bool is_anonymous_volume(const std::string& name) {
  constexpr size_t kDigits = 64;
  return name.size() == kDigits && name.find_first_not_of("0123456789abcdef") == std::string::npos;
}

Result<Value> survey_engine(Engine& engine) {
  const Value info = SHOAL_TRY(engine.get("/info"));
  const Value all_volumes = SHOAL_TRY(engine.get("/volumes"));
  const Value all_containers = SHOAL_TRY(engine.get(kAllContainers));
  Value::Array volumes, containers;
  uint64_t anonymous = 0;
  for (const Value& volume : items_at(all_volumes, "Volumes")) {
    if (is_anonymous_volume(text_at(volume, "Name"))) {
      ++anonymous;
      continue;
    }
    Value& summary = volumes.emplace_back();
    for (const char* key : {"Name", "Driver", "Options", "Mountpoint"}) {
      put(summary, key, at(volume, key));
    }
  }
  for (const Value& container : items_at(all_containers, "")) {
    if (has_stopped(container) && !entry_at(container, "Labels", kServiceLabel).empty()) continue;
    containers.push_back(container_summary(container));
  }
  const bool remaps = std::ranges::any_of(texts_at(info, "SecurityOptions"), [](const auto& each) {
    return each == "name=userns" || each == "name=rootless";
  });
  return Value::object({{"SwarmNode", text_at(info, "Swarm.NodeID")},
                        {"RootDir", text_at(info, "DockerRootDir")},
                        {"RemapsUsers", remaps},
                        {"LoggingDriver", text_at(info, "LoggingDriver")},
                        {"Registries", special_registries(info)},
                        {"Volumes", std::move(volumes)},
                        {"AnonymousVolumes", anonymous},
                        {"Containers", std::move(containers)}});
}

Status check_volume_unused(Engine& engine, const std::string& volume) {
  const Value containers = SHOAL_TRY(engine.get(kAllContainers));
  for (const Value& container : items_at(containers, "")) {
    if (has_stopped(container)) continue;
    if (find_item(items_at(container, "Mounts"), "Name", volume) == nullptr) continue;
    return conflict("container " + container_name(container) + " uses volume " + volume +
                    ": stop that container");
  }
  return ok_status();
}

Status check_no_unlisted_user(Engine& shoal, const std::string& volume) {
  const Value containers = SHOAL_TRY(shoal.get(kAllContainers));
  const std::string directory = format("/volumes/{}/", volume);
  for (const Value& container : items_at(containers, "")) {
    for (const Value& mount : items_at(container, "Mounts")) {
      const bool binds = (text_at(mount, "Source") + "/").find(directory) != std::string::npos;
      if (binds || text_at(mount, "Name") == volume) return ok_status();
    }
  }
  const Value used = SHOAL_TRY(shoal.get("/volumes?" + filter_query("dangling", "false")));
  if (find_item(items_at(used, "Volumes"), "Name", volume) == nullptr) return ok_status();
  return conflict("a container whose record may be damaged uses volume " + volume +
                  ": shoald's log has its ID after \"ignored a container\", and "
                  "`shoal rm --force ID` kills it and keeps the volume");
}

Status wait_for_containers(Engine& engine, const std::vector<std::string>& services, bool removed,
                           std::chrono::seconds limit) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  while (true) {
    const Value list = SHOAL_TRY(engine.get(kAllContainers));
    const Value::Array& containers = items_at(list, "");
    const auto left = std::ranges::find_if(containers, [&](const Value& container) {
      return (removed || !has_stopped(container)) &&
             std::ranges::count(services, entry_at(container, "Labels", kServiceLabel)) != 0;
    });
    if (left == containers.end()) return ok_status();
    if (!engine.pause_before(deadline)) {
      return deadline_exceeded("container " + container_name(*left) + " has not ended after " +
                               std::to_string(limit.count()) + " seconds");
    }
  }
}

Result<Value::Array> containers_of_service(Engine& engine, const std::string& service) {
  const std::string filter = filter_query("label", kServiceLabel + ("=" + service));
  const Value list = SHOAL_TRY(engine.get(kAllContainers + ("&" + filter)));
  return items_at(list, "");
}

}  // namespace shoal::cli::migrate
