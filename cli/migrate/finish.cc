// `shoal migrate finish`.
#include <algorithm>

#include "api/view/container_view.h"
#include "base/types/format.h"
#include "cli/migrate/clusters.h"
#include "cli/migrate/file_contents.h"
#include "cli/migrate/node/secret_reader.h"
#include "cli/migrate/plan/finish_plan.h"
#include "cli/migrate/plan/safeguards.h"
#include "cli/migrate/report.h"
#include "cli/migrate/volume_copies.h"

namespace shoal::cli::migrate {
namespace {

// The second round copies the volumes that the first has set aside.
constexpr int kCopyRounds = 2;

Result<FinishPlan> checked_finish(const Migration& migration) {
  const Situation& situation = migration.situation();
  std::vector<std::string> unmoved;
  for (const Service* service : migration.scope().services) {
    const bool elsewhere = !service->finished && service->target != migration.target().id();
    if (!situation.has_moved(*service) || service->restarted || elsewhere) {
      unmoved.push_back(service->name);
    }
  }
  if (!unmoved.empty()) {
    return conflict("these services have not moved to this cluster: " + listed(unmoved) +
                    ". Run `shoal migrate run` first");
  }
  FinishPlan plan = plan_finish(situation, migration.scope());
  const std::vector<std::string> space = check_space(situation, plan.volumes, false);
  if (plan.refusals.empty() && space.empty()) return plan;
  print_now(section("Only Docker has", plan.only_in_docker) +
            section("Not seen", situation.unseen));
  return refuse("Cannot finish", plan.refusals, space).error();
}

Status copy_remaining_images(Migration& migration) {
  const Outputs outputs =
      SHOAL_TRY(migration.run_steps(migration.on_every_host(step_named("copy-local-images"))));
  for (const auto& [host, output] : outputs) {
    for (const std::string& name : texts_at(output, "Copied")) {
      say("Copied image " + name + " on " + host->name);
    }
  }
  return ok_status();
}

// Ends with a look at the hosts that has found nothing more to copy.
Status copy_remaining_volumes(Migration& migration) {
  for (int round = 0;; ++round) {
    SHOAL_TRY(migration.look(migration.command().names));
    const FinishPlan plan = SHOAL_TRY(checked_finish(migration));
    if (plan.volumes.empty()) return ok_status();
    if (round == kCopyRounds) {
      return conflict("these volumes keep changing in Docker: " +
                      listed(describe_copies(migration.situation(), plan.volumes, false)) +
                      ". Stop the programs that write to them");
    }
    SHOAL_TRY(declare_volumes(migration, plan.volumes, false));
    SHOAL_TRY(copy_volumes(migration, plan.volumes, false));
  }
}

// Returns the files that Shoal has, or has replaced by a later version. Swarm's never change.
Files dispensable_files(Migration& migration, const FileKind& kind) {
  const Situation& situation = migration.situation();
  Files proven, doubtful;
  for (const Value* file : migration.scope().files(situation.swarm, kind)) {
    const Value* const own = migration.target().namesake(kind, *file);
    if (own == nullptr) continue;
    if (entry_at(*own, "Spec.Labels", kOriginLabel) == text_at(*file, "ID") ||
        situation.choices.use_shoal.contains(choice_name(kind, *file))) {
      proven.push_back(file);
    } else if (kind.list == &Cluster::configs || can_read_secret(*file)) {
      doubtful.push_back(file);
    }
  }
  const Result<Files> differing = differing_files(migration, kind, doubtful);
  if (!differing) say(format("Cannot compare the {}s: {}", kind.noun, differing.error().message));
  for (const Value* file : doubtful) {
    if (differing && std::ranges::count(*differing, file) == 0) proven.push_back(file);
  }
  return proven;
}

// Returns the IDs of the objects that Shoal has. Swarm refuses to remove one that is in use.
std::set<std::string> remove_copied_objects(Migration& migration) {
  std::set<std::string> copied;
  const auto remove = [&](const char* noun, const std::string& name, const std::string& id) {
    copied.insert(id);
    if (!migration.swarm().remove(format("/{}s/{}", noun, id))) return;
    say(format("Removed {} {} from Swarm", noun, name));
  };
  for (const FileKind& kind : {kConfigKind, kSecretKind}) {
    for (const Value* file : dispensable_files(migration, kind)) {
      remove(kind.noun, text_at(*file, "Spec.Name"), text_at(*file, "ID"));
    }
  }
  for (const Value* network : migration.scope().networks) {
    const std::string name = text_at(*network, "Name"), id = text_at(*network, "Id");
    const Value* const own = migration.target().network_named(name);
    if (own != nullptr && is_copy_of(id, at(*network, "Labels"), at(*own, "Labels"))) {
      remove("network", name, id);
    }
  }
  return copied;
}

std::vector<std::string> objects_left(const Migration& migration,
                                      const std::set<std::string>& copied) {
  constexpr char kNotCopied[] = ": `shoal migrate run` copies it if it can.";
  std::vector<std::string> left;
  for (const FileKind& kind : {kConfigKind, kSecretKind}) {
    for (const Value* file : migration.scope().files(migration.situation().swarm, kind)) {
      if (copied.contains(text_at(*file, "ID"))) continue;
      const std::string other = ": Shoal has another of that name. `--use-shoal " +
                                choice_name(kind, *file) + "` deletes Swarm's.";
      left.push_back(format("{} {}", kind.noun, text_at(*file, "Spec.Name")) +
                     (migration.target().namesake(kind, *file) == nullptr ? kNotCopied : other));
    }
  }
  for (const Value* network : migration.scope().networks) {
    if (copied.contains(text_at(*network, "Id"))) continue;
    const std::string name = text_at(*network, "Name");
    const bool missing = migration.target().network_named(name) == nullptr;
    left.push_back("network " + name +
                   (missing ? kNotCopied : ": Shoal has another of that name."));
  }
  return left;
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
  if (!copies.empty()) text += "\nThese volumes are copied first: " + listed(copies) + ".";
  for (const Host& host : situation.hosts) {
    const Value::Array& images = items_at(host.facts, "Images");
    if (images.empty()) continue;
    uint64_t bytes = 0;
    for (const Value& image : images) bytes += number_at(image, "Size");
    text += format("\nImages to copy on {}: {} ({}).", host.name, images.size(), rough_size(bytes));
  }
  return text;
}

void advise(const Migration& migration, const std::set<std::string>& copied) {
  const Situation& situation = migration.situation();
  const FinishPlan plan = plan_finish(situation, migration.scope());
  std::vector<std::string> left = objects_left(migration, copied);
  for (const Service& service : situation.swarm.services) left.push_back("service " + service.name);
  append(left, plan.only_in_docker);
  print_now("\n" + section("Only Docker has", left) + section("Not seen", situation.unseen));
  if (!left.empty() || !plan.refusals.empty()) {
    say("Keep Docker for now. Move what you need, delete the rest, and run this command again.");
  } else if (situation.unseen.empty()) {
    say("Shoal has everything. Now you can end the Swarm with `docker swarm leave --force` on each "
        "node, and remove Docker.");
  } else {
    say("Keep Docker's files on the nodes that were not seen. On the others, you can end the Swarm "
        "with `docker swarm leave --force`, and remove Docker.");
  }
}

}  // namespace

Status finish_migration(Migration& migration) {
  const FinishPlan plan = SHOAL_TRY(checked_finish(migration));
  const std::vector<std::string> copies =
      describe_copies(migration.situation(), plan.volumes, false);
  SHOAL_TRY(
      migration.confirm(warning_before_finish(migration.situation(), migration.scope(), copies)));
  // The volumes come first, because the images take the space that is left.
  SHOAL_TRY(copy_remaining_volumes(migration));
  SHOAL_TRY(remove_temporary_service(migration.swarm(), kReaderService));
  for (const Service* service : migration.scope().services) {
    SHOAL_TRY(migration.swarm().remove("/services/" + service->id));
    say("Removed service " + service->name + " from Swarm");
  }
  const std::set<std::string> copied = remove_copied_objects(migration);
  if (!migration.scope().whole) {
    print_now(section("Only Docker has", objects_left(migration, copied)));
    return ok_status();
  }
  SHOAL_TRY(copy_remaining_images(migration));
  SHOAL_TRY(migration.look({}));
  advise(migration, copied);
  return ok_status();
}

}  // namespace shoal::cli::migrate
