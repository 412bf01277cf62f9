// `shoal migrate rollback`.
#include <algorithm>

#include "cli/migrate/clusters.h"
#include "cli/migrate/plan/placement.h"
#include "cli/migrate/plan/return_plan.h"
#include "cli/migrate/report.h"
#include "cli/migrate/volume_copies.h"

namespace shoal::cli::migrate {
namespace {

Status return_group(Migration& migration, const Group& group, const Return& plan,
                    VolumeCopies& volumes) {
  // The record comes first, because only Shoal's service knows which nodes have the newest data.
  for (const Service& service : plan.to_start) {
    const bool in_shoal = migration.target().service(service.name) != nullptr;
    const Service& before = *migration.situation().swarm.service(service.name);
    if (!in_shoal && before.phase == Phase::kReturning) continue;
    SHOAL_TRY(change_service(migration.swarm(), service.id,
                             [&service](const Value&) { return Result(stopped_spec(service)); }));
  }
  for (const Service* service : plan.to_remove) {
    say("Removing " + service->name + " from Shoal");
    SHOAL_TRY(migration.shoal().remove("/services/" + service->id));
  }
  SHOAL_TRY(migration.wait_until_stopped(plan.leaving, true));
  SHOAL_TRY(volumes.copy(volumes_of(migration.situation(), group)));
  std::vector<Start> starts;
  for (const Service& service : plan.to_start) {
    say("Starting " + service.name + " in Swarm");
    starts.push_back({.spec = service.spec,
                      .placing_spec = recorded_spec(service),
                      .nodes = service.nodes,
                      .running = service.running,
                      .registry_auth = "",
                      .replace = true});
  }
  SHOAL_TRY(start_services(migration.swarm(), migration.situation().swarm, starts));
  say("Returned " + listed(units_of(group)) + " to Swarm");
  return ok_status();
}

}  // namespace

Status roll_back_migration(Migration& migration) {
  const Situation& situation = migration.situation();
  std::vector<std::pair<const Group*, Return>> plans;
  Group services;
  std::vector<std::string> refusals, warnings, removed;
  for (const Group& group : migration.scope().groups) {
    Return plan = plan_return(situation, migration.scope(), group);
    if (!plan.needed) continue;
    services.insert(services.end(), group.begin(), group.end());
    refusals.insert(refusals.end(), plan.remarks.refusals.begin(), plan.remarks.refusals.end());
    warnings.insert(warnings.end(), plan.remarks.differences.begin(),
                    plan.remarks.differences.end());
    for (const Service* service : plan.to_remove) removed.push_back(service->name);
    plans.emplace_back(&group, std::move(plan));
  }
  if (plans.empty()) {
    say("No service is left to return.");
    return ok_status();
  }
  print_now(section("Differences", warnings) + section("Not seen", situation.unseen) +
            section("Cannot return", refusals));
  if (!refusals.empty()) return internal_error("nothing was changed: see \"Cannot return\" above");

  VolumeCopies volumes(migration, true);
  const VolumesByHost all_volumes = volumes_of(situation, services);
  SHOAL_TRY(volumes.prepare(all_volumes));
  const std::vector<std::string> copies = volumes.described(all_volumes);
  if (!removed.empty()) {
    SHOAL_TRY(migration.confirm(
        "These services will be removed from Shoal, and start in Swarm with their old specs: " +
        listed(removed) + "." +
        (copies.empty() ? ""
                        : "\nThese volumes are copied back meanwhile: " + listed(copies) + ".")));
  }
  for (const auto& [group, plan] : plans) {
    const Status returned = return_group(migration, *group, plan, volumes);
    if (returned) continue;
    return Error(returned.error().code,
                 returned.error().message + ". Services may be stopped: run this command again");
  }
  return ok_status();
}

}  // namespace shoal::cli::migrate
