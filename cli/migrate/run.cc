// `shoal migrate run`.
#include <algorithm>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/migrate/file_contents.h"
#include "cli/migrate/plan/data_nodes.h"
#include "cli/migrate/plan/placement.h"
#include "cli/migrate/prepare.h"
#include "cli/migrate/report.h"
#include "cli/migrate/volume_copies.h"
#include "model/settings/service_labels.h"

namespace shoal::cli::migrate {
namespace {

bool runs_in_swarm(const Service& service) {
  return !service.finished &&
         (service.phase == Phase::kUntouched || service.phase == Phase::kReturning);
}

// Copying the images may have taken long, so the tasks are read once more.
Status stop_in_swarm(Migration& migration, const Service& before, const Service& stopped) {
  return change_service(migration.swarm(), before.id, [&](const Value& document) -> Result<Value> {
    const Value::Array tasks = SHOAL_TRY(tasks_of(migration.swarm(), before.id));
    const Service now = SHOAL_TRY(read_service(document, tasks));
    const bool has_stayed = !keeps_local_data(now.spec) || now.nodes == before.nodes;
    if (has_stayed && now.spec.json() == before.spec.json()) return stopped_spec(stopped);
    return conflict("service " + before.name + " has changed since it was checked");
  });
}

// Only a node knows the volumes of an image, so any sole replica may have data.
bool may_wait_for_node(const Value& spec) {
  return keeps_local_data(spec) || number_at(spec, kReplicasPath) <= 1 ||
         !entry_at(spec, "Labels", manager::kStableLabel).empty();
}

// Shoal records the node of each slot's data. The record of an earlier trial outlasts its service,
// and the slot would otherwise wait for that node, or start on its files.
void place_on_data(const Situation& situation, const Service& service, Start& start) {
  for (const std::string& node : starting_nodes(service, situation, service.nodes.size())) {
    start.nodes.push_back(situation.host_in_swarm(node)->shoal_node);
  }
  start.running = std::min<uint64_t>(service.running, start.nodes.size());
  const std::vector<std::string> located = locate_data(service, situation);
  std::vector<std::string> slots;
  const auto declare = [&slots](size_t index, const std::string& node) {
    if (slots.size() < kMaxDeclaredSlots) slots.push_back(format("{}={}", index + 1, node));
  };
  // The idle slots come first, because no constraint places them if the label is full.
  for (size_t slot = service.nodes.size(); slot < located.size(); ++slot) {
    if (!located[slot].empty()) declare(slot, situation.host_in_swarm(located[slot])->shoal_node);
  }
  if (may_wait_for_node(service.spec)) {
    for (size_t slot = 0; slot < start.nodes.size(); ++slot) declare(slot, start.nodes[slot]);
  }
  if (!slots.empty() && is_replicated(service.spec)) {
    put_entry(start.spec, "Labels", manager::kDataNodesLabel, join(slots, ","));
  }
  start.placing_spec = start.spec;
}

Status move_group(Migration& migration, Group group, const std::map<std::string, Start>& prepared) {
  const Situation& situation = migration.situation();
  const auto in_phase = [&](const Service& service, Phase phase) {
    Service next = service;
    next.nodes = starting_nodes(service, situation, service.nodes.size());
    next.phase = phase;
    next.target = migration.target().id();
    return next;
  };
  for (const Service* service : group) {
    if (!runs_in_swarm(*service)) continue;
    say("Stopping " + service->name + " in Swarm");
    SHOAL_TRY(stop_in_swarm(migration, *service, in_phase(*service, Phase::kStopped)));
  }
  SHOAL_TRY(migration.wait_until_stopped(group, false));
  SHOAL_TRY(copy_volumes(migration, volumes_of(situation, group), false));
  // The others usually depend on those with data.
  std::ranges::stable_partition(group, [](auto* each) { return keeps_local_data(each->spec); });
  std::vector<Start> starts;
  for (const Service* service : group) {
    say("Starting " + service->name + " in Shoal");
    place_on_data(situation, *service, starts.emplace_back(prepared.at(service->name)));
  }
  SHOAL_TRY(start_services(migration.shoal(), migration.target(), starts));
  for (const Service* service : group) {
    if (service->finished) continue;
    const Value spec = stopped_spec(in_phase(*service, Phase::kMoved));
    SHOAL_TRY(change_service(migration.swarm(), service->id,
                             [&spec](const Value&) { return Result(spec); }));
  }
  say("Moved " + listed(units_of(group)));
  return ok_status();
}

// Checks and copies all that does not need the services to stop.
Result<std::map<std::string, Start>> prepare_move(Migration& migration, bool again) {
  const Situation& situation = migration.situation();
  const Review review = review_move(situation, migration.scope());
  if (!again || review.has_refusals()) print_now(review_remarks(review));
  if (review.has_refusals()) {
    return refusal_error("Cannot move", review.lacks_only_space ? ErrorClass::kResourceExhausted
                                                                : ErrorClass::kInternal);
  }
  SHOAL_TRY(copy_cluster_objects(migration));
  const Group services = situation.not_yet_moved(migration.scope().services);
  Group unstarted = services;
  std::erase_if(unstarted, [&](auto* each) { return migration.target().service(each->name); });
  const auto refusals = SHOAL_TRY(check_file_contents(migration, unstarted, false));
  SHOAL_TRY(refuse("Cannot move", refusals));
  SHOAL_TRY(declare_volumes(migration, volumes_of(situation, services), false));
  return prepare_services(migration, services, again);
}

Status check_again_and_move(Migration& first, const Group& confirmed) {
  const std::set<std::string> units = units_of(confirmed);
  Migration migration(first.fleet(), first.command());
  SHOAL_TRY(migration.look({units.begin(), units.end()}));
  if (names_of(migration.scope().services) != names_of(confirmed)) {
    return conflict("the services of " + listed(units) + " have changed: run this command again");
  }
  const auto prepared = SHOAL_TRY(prepare_move(migration, true));
  const Group group = migration.situation().not_yet_moved(migration.scope().services);
  const Status moved = move_group(migration, group, prepared);
  if (moved) return ok_status();
  std::string names;
  for (const std::string& unit : units) names += " " + unit;
  return Error(moved.error().code,
               moved.error().message + ". Services may be stopped: run this command again to " +
                   "continue, or `shoal migrate rollback" + names + "` to return to Swarm");
}

std::string warning_before_move(const Group& services, const std::vector<std::string>& volumes) {
  Group running = services;
  std::erase_if(running, [](const Service* each) { return !runs_in_swarm(*each); });
  if (running.empty()) return "";
  return "These services will be stopped in Swarm, and are unavailable until they run in Shoal: " +
         listed(names_of(running)) + "." +
         (volumes.empty() ? "" : "\nThese volumes are copied meanwhile: " + listed(volumes) + ".");
}

}  // namespace

Status run_migration(Migration& migration) {
  SHOAL_TRY(prepare_move(migration, false));
  const Situation& situation = migration.situation();
  const Group services = situation.not_yet_moved(migration.scope().services);
  const std::string warning = warning_before_move(
      services, describe_copies(situation, volumes_of(situation, services), false));
  if (!warning.empty()) SHOAL_TRY(migration.confirm(warning));

  for (const Group& group : migration.scope().groups) {
    if (situation.not_yet_moved(group).empty()) continue;
    SHOAL_TRY(migration.check_health());
    SHOAL_TRY(check_again_and_move(migration, group));
  }
  if (services.empty()) {
    say("No service is left to move.");
  } else {
    migration.fleet().wait_for_warnings();
    SHOAL_TRY(migration.check_health());
  }
  say("Run `shoal migrate rollback` to return to Swarm, or `shoal migrate finish` to stay.");
  return ok_status();
}

}  // namespace shoal::cli::migrate
