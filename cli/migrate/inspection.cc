#include "cli/migrate/inspection.h"

#include <algorithm>

#include "cli/migrate/clusters.h"
#include "cli/migrate/node/survey.h"
#include "cli/migrate/plan/data_nodes.h"
#include "cli/migrate/plan/finish_plan.h"

namespace shoal::cli::migrate {
namespace {

Status check_is_swarm_manager(Engine& swarm) {
  const Value version = SHOAL_TRY(swarm.get("/version"));
  if (text_at(version, "Platform.Name").starts_with("Shoal")) {
    return invalid_argument(
        "the Docker client talks to Shoal, and not to the Swarm: set DOCKER_HOST or "
        "DOCKER_CONTEXT to a manager's dockerd");
  }
  const Value info = SHOAL_TRY(swarm.get("/info"));
  if (flag_at(info, "Swarm.ControlAvailable")) return ok_status();
  return conflict("dockerd on " + text_at(info, "Name") +
                  " is not a manager of a Swarm, or is locked: run this command on a manager");
}

Status survey_hosts(Fleet& fleet, Situation& situation) {
  std::vector<Host> candidates = SHOAL_TRY(fleet.nodes());
  std::ranges::sort(candidates, {}, &Host::name);
  Steps steps;
  for (const Host& host : candidates) steps[&host] = step_named("survey", {{"Partial", true}});
  for (const auto& [candidate, survey] : fleet.try_steps(steps)) {
    Host host = *candidate;
    if (survey) {
      host.docker = at(*survey, "Docker");
      host.shoal = at(*survey, "Shoal");
      host.volume_states = at(*survey, "VolumeStates");
      host.shoal_socket = text_at(*survey, "ShoalSocket");
      host.swarm_node = text_at(host.docker, "SwarmNode");
    }
    // A node of Shoal that has never been in the Swarm is not missed.
    if (host.docker.is_null() &&
        find_item(situation.swarm.nodes, "Description.Hostname", host.name) != nullptr) {
      const std::string why =
          survey ? host.name + ": " + text_at(*survey, "DockerError") : survey.error().message;
      situation.unseen.push_back("No answer from " + why + ".");
    }
    const bool in_swarm = situation.swarm.node(host.swarm_node) != nullptr;
    (in_swarm ? situation.hosts : situation.outsiders).push_back(std::move(host));
  }
  return ok_status();
}

Status survey_this_host(Engine& docker, Situation& situation) {
  Host host;
  host.docker = SHOAL_TRY(survey_engine(docker));
  host.swarm_node = text_at(host.docker, "SwarmNode");
  host.name = hostname_of(situation.swarm, host.swarm_node);
  situation.shoal.reset();
  situation.hosts.push_back(std::move(host));
  situation.unseen = {
      "Whether the hosts can run Shoal. Run `shoal doctor` on each, and this command again on a "
      "manager of the new cluster."};
  return ok_status();
}

Value examination_of(const Host& host, const Situation& situation, const Scope& scope,
                     MigrateCommand::Action action) {
  const bool everything = scope.whole && action == MigrateCommand::Action::kFinish;
  std::set<std::string> volumes, paths;
  for (const Service* service : scope.services) {
    volumes.merge(situation.volumes_on(*service, host.swarm_node));
    auto binds = mount_sources(*service, *situation.swarm.node(host.swarm_node), "bind");
    if (binds) paths.merge(*binds);
  }
  for (const Value& volume : items_at(host.docker, "Volumes")) {
    if (everything) volumes.insert(text_at(volume, "Name"));
    const std::string device = text_at(volume, "Options.device");
    if (device.starts_with('/')) paths.insert(device);
  }
  if (everything) {
    for (const auto& use : paths_used_by_shoal(situation, host)) paths.insert(use.first);
  }
  return step_named("examine", {{"Volumes", array_of(volumes)},
                                {"Paths", array_of(paths)},
                                {"Services", array_of(names_of(scope.services))},
                                {"Images", everything},
                                {"Lock", action != MigrateCommand::Action::kCheck}});
}

// A host that cannot be examined counts as silent.
void examine_hosts(Fleet& fleet, const Scope& scope, MigrateCommand::Action action,
                   Situation& situation) {
  Steps steps;
  for (const Host& host : situation.hosts) {
    steps[&host] = examination_of(host, situation, scope, action);
  }
  std::vector<Host> examined;
  for (const auto& [host, facts] : fleet.try_steps(steps)) {
    if (facts) {
      examined.emplace_back(*host).facts = *facts;
    } else {
      situation.outsiders.push_back(*host);
      situation.unseen.push_back("No answer from " + facts.error().message + ".");
    }
  }
  situation.hosts = std::move(examined);
}

void note_unseen_nodes(Situation& situation) {
  std::vector<std::string> names;
  for (const Value& node : situation.swarm.nodes) {
    if (situation.host_in_swarm(text_at(node, "ID")) != nullptr) continue;
    names.push_back(text_at(node, "Description.Hostname"));
  }
  if (names.empty()) return;
  situation.unseen.insert(
      situation.unseen.begin(),
      "The volumes, images, containers and settings of dockerd on " + listed(names) + ".");
}

Choices choices_of(const MigrateCommand& command) {
  const auto set_of = [](const auto& list) { return std::set(list.begin(), list.end()); };
  return {set_of(command.give_up), set_of(command.use_docker), set_of(command.use_shoal),
          set_of(command.discard_anonymous)};
}

}  // namespace

Result<Situation> inspect_fleet(Fleet& fleet, const MigrateCommand& command,
                                const std::vector<std::string>& names) {
  const bool only_checks = command.action == MigrateCommand::Action::kCheck;
  SHOAL_TRY(check_is_swarm_manager(fleet.swarm()));
  Situation situation;
  situation.choices = choices_of(command);
  situation.swarm = SHOAL_TRY(read_cluster(fleet.swarm()));
  const Scope scope = SHOAL_TRY(select_scope(situation, names));
  Result<Cluster> shoal = read_cluster(fleet.shoal());
  if (!only_checks) {
    if (!shoal) return shoal.error().wrap("run this command on a manager of Shoal");
    SHOAL_TRY(resume_paused_nodes(fleet.swarm(), situation.swarm));
    SHOAL_TRY(resume_paused_nodes(fleet.shoal(), *shoal));
  }
  if (shoal) {
    situation.shoal = std::move(*shoal);
    SHOAL_TRY(survey_hosts(fleet, situation));
  }
  // If hosts of both clusters are silent, `check` must report that, as `run` would.
  if (situation.hosts.empty() && situation.unseen.empty() && only_checks) {
    SHOAL_TRY(survey_this_host(fleet.swarm(), situation));
  } else {
    for (Service& each : situation.swarm.services) each.slots = count_slots(each, situation);
    examine_hosts(fleet, scope, command.action, situation);
  }
  if (command.action == MigrateCommand::Action::kRollback) {
    std::set<std::string> paths;
    for (const Service* service : scope.services) paths.merge(writable_binds(service->spec));
    if (!paths.empty()) situation.moved_paths = SHOAL_TRY(fleet.moved_paths(paths));
  }
  note_unseen_nodes(situation);
  return situation;
}

}  // namespace shoal::cli::migrate
