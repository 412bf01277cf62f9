#include "cli/migrate/node/examine.h"

#include <filesystem>

#include "cli/migrate/node/images.h"
#include "cli/migrate/node/survey.h"
#include "model/slot_volumes.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::migrate {
namespace {

namespace fs = std::filesystem;

// Links and bind mounts give a directory several paths, so this compares inodes.
std::optional<std::string> part_below(const fs::path& root, const fs::path& path) {
  std::error_code error;
  const fs::path resolved = fs::canonical(path, error);
  if (error) return {};
  for (const fs::path& whole : {resolved, path.lexically_normal()}) {
    for (fs::path above = whole; above.has_relative_path(); above = above.parent_path()) {
      if (fs::equivalent(above, root, error)) return whole.lexically_relative(above).string();
      // Operators also move only the volumes to a larger disk.
      if (fs::equivalent(above, root / "volumes", error)) {
        return above == whole ? "volumes" : "volumes/" + whole.lexically_relative(above).string();
      }
    }
  }
  return {};
}

// Tasks that have ended count too, because their volumes go with the service.
Result<Value> anonymous_data(Engine& engine, const std::vector<std::string>& services) {
  Value found = Value::array();
  for (const std::string& service : services) {
    const Value::Array containers = SHOAL_TRY(containers_of_service(engine, service));
    for (const Value& container : containers) {
      for (const Value& mount : items_at(container, "Mounts")) {
        const std::string name = text_at(mount, "Name");
        // Shoal names the anonymous volume of a sole replica after its slot.
        const std::string target = clean_path(text_at(mount, "Destination"));
        const bool of_slot = name.starts_with(manager::name_for_path(service, target) + ".");
        if (!is_anonymous_volume(name) && !of_slot) continue;
        const std::optional<Value> volume = SHOAL_TRY(engine.find("/volumes/" + name));
        if (!volume || !is_plain_volume(*volume)) continue;
        const std::string path = text_at(*volume, "Mountpoint");
        if (const auto tree = scan_tree(path); tree && !tree->has_content) continue;
        found.push(Value::object(
            {{"Service", service}, {"Target", text_at(mount, "Destination")}, {"Path", path}}));
      }
    }
  }
  return found;
}

// A slot's anonymous volumes outlast a rollback, and the slot would mount them again. Returns
// the Service, Target, Name and Path of those that have data.
Result<Value> leftover_slot_volumes(Engine& docker, Engine& shoal,
                                    const std::vector<std::string>& services) {
  Value found = Value::array();
  for (const std::string& service : services) {
    const Value::Array containers = SHOAL_TRY(containers_of_service(docker, service));
    for (const Value& container : containers) {
      for (const Value& mount : items_at(container, "Mounts")) {
        if (!is_anonymous_volume(text_at(mount, "Name"))) continue;
        const std::string target = clean_path(text_at(mount, "Destination"));
        const std::string name = manager::name_for_path(service, target) + ".1";
        const std::optional<Value> volume = SHOAL_TRY(shoal.find("/volumes/" + name));
        if (!volume || !is_plain_volume(*volume)) continue;
        const std::string path = text_at(*volume, "Mountpoint");
        if (const auto tree = scan_tree(path); tree && !tree->has_content) continue;
        found.push(Value::object(
            {{"Service", service}, {"Target", target}, {"Name", name}, {"Path", path}}));
      }
    }
  }
  return found;
}

}  // namespace

Result<Value> examine_host(Engine& docker, Engine& shoal, VolumeMover& volumes,
                           const Value& wanted) {
  Value report;
  for (const std::string& name : texts_at(wanted, "Volumes")) {
    const Result<Value> facts = volumes.compare(name, entry_at(wanted, "Sources", name));
    if (!facts && facts.error().code == ErrorClass::kUnavailable) return facts.error();
    put_entry(report, "Volumes", name,
              facts ? *facts : Value::object({{"Problem", facts.error().message}}));
  }
  for (Engine* engine : {&docker, &shoal}) {
    const char* const side = engine == &docker ? kDockerSide : kShoalSide;
    const std::string root = text_at(SHOAL_TRY(engine->get("/info")), "DockerRootDir");
    const FreeSpace space = SHOAL_TRY(free_space(root + "/volumes"));
    put_entry(report, "Free", side,
              Value::object({{"Bytes", space.bytes}, {"Inodes", space.inodes}}));
    const Value anonymous = SHOAL_TRY(anonymous_data(*engine, texts_at(wanted, "Services")));
    put_entry(report, "Anonymous", side, anonymous);
    if (engine != &docker) continue;
    for (const std::string& path : texts_at(wanted, "Paths")) {
      if (const auto part = part_below(root, path)) put_entry(report, "Paths", path, *part);
    }
  }
  const Value leftovers =
      SHOAL_TRY(leftover_slot_volumes(docker, shoal, texts_at(wanted, "Services")));
  put(report, "Leftovers", leftovers);
  if (flag_at(wanted, "Images")) put(report, "Images", SHOAL_TRY(missing_images(docker, shoal)));
  return report;
}

}  // namespace shoal::cli::migrate
