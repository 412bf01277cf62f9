// `shoal migrate rollback`.
#include <algorithm>

#include "base/types/format.h"
#include "cli/migrate/clusters.h"
#include "cli/migrate/file_contents.h"
#include "cli/migrate/plan/placement.h"
#include "cli/migrate/plan/return_plan.h"
#include "cli/migrate/report.h"
#include "cli/migrate/volume_copies.h"

namespace shoal::cli::migrate {
namespace {

// After the move, no container of Docker's protects an image from a prune.
Status return_image_of(Migration& migration, const Service& service) {
  const std::string image = text_at(service.spec, kImagePath);
  const Outputs outputs = SHOAL_TRY(
      migration.run_steps(migration.on_every_host(step_named("return-image", {{"Image", image}}))));
  for (const auto& [host, output] : outputs) {
    const bool needed = std::ranges::count(service.nodes, host->swarm_node) != 0;
    if (!needed || flag_at(output, "Found")) continue;
    say("Pulling image " + image + " on " + host->name);
    const Result<Value> pulled =
        migration.run_step_on(*host, step_named("pull-image", {{"Image", image}, {"Back", true}}));
    if (pulled) continue;
    return refuse("Cannot return",
                  {format("Docker no longer has the image of {} ({}). Run `docker pull {}` on {}, "
                          "or give the service another image in Swarm.",
                          service.name, pulled.error().message, image, host->name)});
  }
  return ok_status();
}

// Checks and copies all that does not need the services to stop.
Status prepare_return(Migration& migration, const Group& services, const Return& plan) {
  const VolumesByHost volumes = volumes_of(migration.situation(), services);
  SHOAL_TRY(refuse("Cannot return", plan.remarks.refusals,
                   check_space(migration.situation(), volumes, true)));
  const auto refusals = SHOAL_TRY(check_file_contents(migration, plan.leaving, true));
  SHOAL_TRY(refuse("Cannot return", refusals));
  for (const Service& service : plan.to_start) SHOAL_TRY(return_image_of(migration, service));
  return declare_volumes(migration, volumes, true);
}

Status return_group(Migration& migration, const Group& group, const Return& plan) {
  // The record comes first, because only Shoal's service knows which nodes have the newest data.
  for (const Service& service : plan.to_start) {
    const bool in_shoal = migration.target().service(service.name) != nullptr;
    const Service& before = *migration.situation().swarm.service(service.name);
    if (!in_shoal && before.phase == Phase::kReturning && before.nodes == service.nodes) continue;
    SHOAL_TRY(change_service(migration.swarm(), service.id,
                             [&service](const Value&) { return Result(stopped_spec(service)); }));
  }
  for (const Service* service : plan.to_remove) {
    say("Removing " + service->name + " from Shoal");
    SHOAL_TRY(migration.shoal().remove("/services/" + service->id));
  }
  SHOAL_TRY(migration.wait_until_stopped(plan.leaving, true));
  SHOAL_TRY(copy_volumes(migration, volumes_of(migration.situation(), group), true));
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

Status check_again_and_return(Migration& first, const std::set<std::string>& units) {
  Migration migration(first.fleet(), first.command());
  SHOAL_TRY(migration.look({units.begin(), units.end()}));
  const Group& group = migration.scope().services;
  const Return plan = plan_return(migration.situation(), migration.scope(), group);
  SHOAL_TRY(prepare_return(migration, group, plan));
  // Copying the images may have taken long, so the tasks are read once more.
  for (const Service* own : plan.to_remove) {
    if (!keeps_local_data(own->spec)) continue;
    const Value::Array tasks = SHOAL_TRY(tasks_of(migration.shoal(), own->id));
    if (SHOAL_TRY(read_service({}, tasks)).nodes == own->nodes) continue;
    return conflict("the tasks of " + own->name + " have just changed: run this command again");
  }
  const Status returned = return_group(migration, group, plan);
  if (returned) return ok_status();
  return Error(returned.error().code,
               returned.error().message + ". Services may be stopped: run this command again");
}

}  // namespace

Status roll_back_migration(Migration& migration) {
  const Situation& situation = migration.situation();
  std::vector<std::set<std::string>> groups;
  Group services;
  Return all;
  const auto extend = [](auto& to, auto& more) { to.insert(to.end(), more.begin(), more.end()); };
  for (const Group& group : migration.scope().groups) {
    const Return plan = plan_return(situation, migration.scope(), group);
    if (!plan.needed) continue;
    groups.push_back(units_of(group));
    extend(services, group);
    extend(all.to_remove, plan.to_remove);
    extend(all.leaving, plan.leaving);
    extend(all.to_start, plan.to_start);
    extend(all.remarks.refusals, plan.remarks.refusals);
    extend(all.remarks.differences, plan.remarks.differences);
  }
  if (groups.empty()) {
    say("No service is left to return.");
    return ok_status();
  }
  print_now(section("Differences", all.remarks.differences) +
            section("Not seen", situation.unseen));
  SHOAL_TRY(prepare_return(migration, services, all));
  const std::vector<std::string> copies =
      describe_copies(situation, volumes_of(situation, services), true);
  if (!all.to_remove.empty()) {
    SHOAL_TRY(migration.confirm(
        "These services will be removed from Shoal, and start in Swarm with their old specs: " +
        listed(names_of(all.to_remove)) + "." +
        (copies.empty() ? ""
                        : "\nThese volumes are copied back meanwhile: " + listed(copies) + ".")));
  }
  for (const auto& units : groups) SHOAL_TRY(check_again_and_return(migration, units));
  return ok_status();
}

}  // namespace shoal::cli::migrate
