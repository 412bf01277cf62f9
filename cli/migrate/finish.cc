// `shoal migrate finish`.
#include <algorithm>

#include "cli/migrate/clusters.h"
#include "cli/migrate/node/secret_reader.h"
#include "cli/migrate/plan/translation.h"
#include "cli/migrate/report.h"
#include "cli/migrate/volume_copies.h"

namespace shoal::cli::migrate {
namespace {

constexpr size_t kImagesNamed = 5;

// Sentences about what removing Docker would lose.
using Leftovers = std::vector<std::string>;

Status check_all_moved(const Situation& situation, const Scope& scope) {
  std::vector<std::string> unmoved;
  for (const Service* service : scope.services) {
    const bool elsewhere = !service->finished && service->target != situation.shoal->id();
    if (!situation.has_moved(*service) || service->restarted || elsewhere) {
      unmoved.push_back(service->name);
    }
  }
  if (unmoved.empty()) return ok_status();
  return conflict("these services have not moved to this cluster: " + listed(unmoved) +
                  ". Run `shoal migrate run` first");
}

VolumesByHost idle_volumes(const Situation& situation, Leftovers& left) {
  VolumesByHost idle;
  for (const Host& host : situation.hosts) {
    for (const Value& volume : items_at(host.docker, "Volumes")) {
      const std::string name = text_at(volume, "Name");
      const std::string state = entry_at(host.volume_states, "", name);
      const Value* const own = find_item(items_at(host.shoal, "Volumes"), "Name", name);
      if (state == "moved" || (own != nullptr && !is_plain_volume(volume))) continue;
      const bool in_use =
          std::ranges::any_of(items_at(host.docker, "Containers"), [&](const Value& container) {
            return flag_at(container, "Running") &&
                   find_item(items_at(container, "Volumes"), "", name) != nullptr;
          });
      const char* obstacle = nullptr;
      if (own != nullptr && state != "copying") obstacle = "Shoal has another of that name";
      if (text_at(volume, "Driver") != "local") obstacle = "it belongs to a plugin";
      if (in_use) obstacle = "a container uses it";
      if (obstacle == nullptr) {
        idle[&host].insert(name);
      } else {
        left.push_back("volume " + name + " on " + host.name + ", because " + obstacle);
      }
    }
  }
  return idle;
}

void note_containers(const Situation& situation, Leftovers& left) {
  for (const Host& host : situation.hosts) {
    for (const Value& container : items_at(host.docker, "Containers")) {
      if (!text_at(container, "Service").empty()) continue;
      left.push_back("container " + text_at(container, "Name") + " on " + host.name);
    }
    if (const uint64_t count = number_at(host.docker, "AnonymousVolumes"); count != 0) {
      left.push_back("anonymous volumes on " + host.name + ": " + std::to_string(count));
    }
  }
}

Status copy_remaining_images(Migration& migration, Leftovers& left) {
  const Outputs outputs =
      SHOAL_TRY(migration.run_steps(migration.on_every_host(step_named("copy-local-images"))));
  for (const auto& [host, output] : outputs) {
    for (const std::string& name : texts_at(output, "Copied")) {
      say("Copied image " + name + " on " + host->name);
    }
    std::vector<std::string> names = texts_at(output, "Left");
    if (names.size() > kImagesNamed) {
      const size_t more = names.size() - kImagesNamed;
      names.resize(kImagesNamed);
      names.push_back("and " + std::to_string(more) + " more");
    }
    if (names.empty()) continue;
    left.push_back("images on " + host->name + " that a registry may have: " + listed(names));
  }
  return ok_status();
}

// An object goes only if Shoal has its copy, and Swarm refuses to remove one that is in use.
void remove_copied(Migration& migration, const std::string& what, const std::string& route,
                   const std::string& id, const Value& labels, const Value* own_labels,
                   Leftovers& left) {
  if (own_labels == nullptr) return left.push_back(what);
  if (!is_copy_of(id, labels, *own_labels)) {
    return left.push_back(what + ", because Shoal has another of that name");
  }
  if (migration.swarm().remove(route + "/" + id)) say("Removed " + what + " from Swarm");
}

void remove_copied_objects(Migration& migration, Leftovers& left) {
  for (const FileKind& kind : {kConfigKind, kSecretKind}) {
    for (const Value* file : migration.scope().files(migration.situation().swarm, kind)) {
      const std::string name = text_at(*file, "Spec.Name");
      const Value* const own = find_item(migration.target().*kind.list, "Spec.Name", name);
      remove_copied(migration, kind.noun + (" " + name), kind.route, text_at(*file, "ID"),
                    at(*file, "Spec.Labels"), own == nullptr ? nullptr : &at(*own, "Spec.Labels"),
                    left);
    }
  }
  for (const Value* network : migration.scope().networks) {
    const std::string name = text_at(*network, "Name");
    const Value* const own = migration.target().network_named(name);
    remove_copied(migration, "network " + name, "/networks", text_at(*network, "Id"),
                  at(*network, "Labels"), own == nullptr ? nullptr : &at(*own, "Labels"), left);
  }
}

std::string warning_before_finish(const Situation& situation, const Scope& scope,
                                  const std::vector<std::string>& copies) {
  std::string text = "A rollback will no longer be possible.";
  if (!scope.services.empty()) {
    text +=
        " These services will be removed from Swarm, with their networks, configs and "
        "secrets: " +
        listed(names_of(scope.services)) + ".";
  }
  Group gone = scope.services;
  std::erase_if(gone, [&](const Service* each) { return situation.shoal->service(each->name); });
  if (!gone.empty()) text += "\nShoal no longer has these either: " + listed(names_of(gone)) + ".";
  if (!copies.empty()) text += "\nThese unused volumes are copied first: " + listed(copies) + ".";
  return text;
}

}  // namespace

Status finish_migration(Migration& migration) {
  const Situation& situation = migration.situation();
  const Scope& scope = migration.scope();
  SHOAL_TRY(check_all_moved(situation, scope));
  Leftovers left;
  VolumeCopies volumes(migration, false);
  const VolumesByHost idle = scope.whole ? idle_volumes(situation, left) : VolumesByHost();
  SHOAL_TRY(volumes.prepare(idle));
  SHOAL_TRY(migration.confirm(warning_before_finish(situation, scope, volumes.described(idle))));
  SHOAL_TRY(volumes.copy(idle));
  if (scope.whole) SHOAL_TRY(copy_remaining_images(migration, left));
  SHOAL_TRY(remove_temporary_service(migration.swarm(), kReaderService));
  for (const Service* service : scope.services) {
    SHOAL_TRY(migration.swarm().remove("/services/" + service->id));
    say("Removed service " + service->name + " from Swarm");
  }
  remove_copied_objects(migration, left);
  if (!scope.whole) return ok_status();

  note_containers(situation, left);
  print_now("\n" + section("Only Docker has", left) + section("Not seen", situation.unseen));
  say(std::string(left.empty() && situation.unseen.empty() ? "Shoal has everything. Now"
                                                           : "If you need none of that,") +
      " you can end the Swarm with `docker swarm leave --force` on each node, and remove Docker.");
  return ok_status();
}

}  // namespace shoal::cli::migrate
