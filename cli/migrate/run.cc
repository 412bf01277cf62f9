// `shoal migrate run`.
#include <algorithm>
#include <thread>

#include "cli/migrate/plan/placement.h"
#include "cli/migrate/prepare.h"
#include "cli/migrate/report.h"
#include "cli/migrate/volume_copies.h"

namespace shoal::cli::migrate {
namespace {

// A node looks for new warnings every two seconds.
constexpr std::chrono::seconds kWarningDelay(3);

bool runs_in_swarm(const Service& service) {
  return !service.finished &&
         (service.phase == Phase::kUntouched || service.phase == Phase::kReturning);
}

Group not_yet_moved(const Situation& situation, Group services) {
  std::erase_if(services, [&](const Service* each) { return situation.has_moved(*each); });
  return services;
}

// The user may have answered long after the review, so the tasks are read again.
Status stop_in_swarm(Migration& migration, Service& service) {
  Service stopped;
  const auto stop = [&](const Value& document) -> Result<Value> {
    const Value::Array tasks = SHOAL_TRY(tasks_of(migration.swarm(), service.id));
    stopped = SHOAL_TRY(read_service(document, tasks));
    const bool known = std::ranges::all_of(stopped.nodes, [&](const std::string& node) {
      return migration.situation().host_in_swarm(node) != nullptr;
    });
    if (!known || stopped.spec.json() != service.spec.json()) {
      return conflict("service " + service.name + " has changed since it was checked");
    }
    stopped.phase = Phase::kStopped;
    stopped.target = migration.target().id();
    return stopped_spec(stopped);
  };
  SHOAL_TRY(change_service(migration.swarm(), service.id, stop));
  service = std::move(stopped);
  return ok_status();
}

Status move_group(Migration& migration, const Group& group, VolumeCopies& volumes,
                  const std::map<std::string, Start>& prepared) {
  std::vector<Service> services;
  for (const Service* service : group) services.push_back(*service);
  for (Service& service : services) {
    if (!runs_in_swarm(service)) continue;
    say("Stopping " + service.name + " in Swarm");
    SHOAL_TRY(stop_in_swarm(migration, service));
  }
  SHOAL_TRY(migration.wait_until_stopped(group, false));
  SHOAL_TRY(volumes.copy(volumes_of(migration.situation(), group)));
  // The others usually depend on those with data.
  std::ranges::stable_partition(services,
                                [](const Service& each) { return keeps_local_data(each.spec); });
  std::vector<Start> starts;
  for (const Service& service : services) {
    say("Starting " + service.name + " in Shoal");
    Start& start = starts.emplace_back(prepared.at(service.name));
    start.running = service.running;
    for (const std::string& node : service.nodes) {
      start.nodes.push_back(migration.situation().host_in_swarm(node)->shoal_node);
    }
  }
  SHOAL_TRY(start_services(migration.shoal(), migration.target(), starts));
  for (Service& service : services) {
    if (service.finished) continue;
    service.phase = Phase::kMoved;
    SHOAL_TRY(change_service(migration.swarm(), service.id,
                             [&service](const Value&) { return Result(stopped_spec(service)); }));
  }
  say("Moved " + listed(units_of(group)));
  return ok_status();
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
  const Situation& situation = migration.situation();
  const Review review = review_move(situation, migration.scope());
  print_now(review_remarks(review));
  if (review.has_refusals())
    return internal_error("nothing was changed: see \"Cannot move\" above");

  SHOAL_TRY(copy_cluster_objects(migration));
  const Group services = not_yet_moved(situation, migration.scope().services);
  const auto prepared = SHOAL_TRY(prepare_services(migration, services));
  VolumeCopies volumes(migration, false);
  const VolumesByHost all_volumes = volumes_of(situation, services);
  SHOAL_TRY(volumes.prepare(all_volumes));
  const std::string warning = warning_before_move(services, volumes.described(all_volumes));
  if (!warning.empty()) SHOAL_TRY(migration.confirm(warning));

  for (const Group& whole : migration.scope().groups) {
    const Group group = not_yet_moved(situation, whole);
    if (group.empty()) continue;
    SHOAL_TRY(migration.check_health());
    const Status moved = move_group(migration, group, volumes, prepared);
    if (moved) continue;
    std::string units;
    for (const std::string& unit : units_of(group)) units += " " + unit;
    return Error(moved.error().code,
                 moved.error().message + ". Services may be stopped: run this command again to " +
                     "continue, or `shoal migrate rollback" + units + "` to return to Swarm");
  }
  if (services.empty()) {
    say("No service is left to move.");
  } else {
    std::this_thread::sleep_for(kWarningDelay);
    SHOAL_TRY(migration.check_health());
  }
  say("Run `shoal migrate rollback` to return to Swarm, or `shoal migrate finish` to stay.");
  return ok_status();
}

}  // namespace shoal::cli::migrate
