#include "cli/migrate/plan/finish_plan.h"

#include <algorithm>

#include "base/types/format.h"
#include "cli/migrate/plan/safeguards.h"

namespace shoal::cli::migrate {
namespace {

void plan_last_copy(const Situation& situation, const Host& host, const Value& volume, bool used,
                    FinishPlan& plan) {
  const std::string name = text_at(volume, "Name");
  const std::string what = "volume " + name + " on " + host.name;
  const Value& facts = host.volume(name);
  const Value* const own = find_item(items_at(host.shoal, "Volumes"), "Name", name);
  const std::string newest = text_at(facts, "Newest");
  if (newest == kShoalSide || newest == kNeitherSide) return;
  if (!is_plain_volume(volume) && own != nullptr && same_definition(volume, *own)) return;
  const VolumePlan step = plan_volume(situation, host, name, false);
  std::string obstacle = step.refusal;
  if (text_at(volume, "Driver") != "local") obstacle = "It belongs to a plugin.";
  if (flag_at(facts, "Docker.InUse")) obstacle = "A container of Docker's uses it.";
  if (obstacle.empty()) {
    plan.volumes[&host].insert(name);
    plan.only_in_docker.push_back(what);
  } else {
    plan.only_in_docker.push_back(what + (used ? "" : ": " + obstacle));
    if (used) plan.refusals.push_back(what + ": " + obstacle);
  }
}

// Monitoring agents and backup jobs bind these directories, which Shoal has too.
std::string advice_for_agents(const Host& host, std::string part) {
  if (part.ends_with('/')) part.pop_back();
  if (part != "." && part != "volumes" && part != "containers" && part != "image") return "";
  return format(" To see Shoal's files, bind {}{} instead.", text_at(host.shoal, "RootDir"),
                part == "." ? "" : "/" + part);
}

void list_rest(const Situation& situation, const Host& host, std::vector<std::string>& left) {
  const std::string on_host = " on " + host.name;
  for (const Value& container : items_at(host.docker, "Containers")) {
    if (!text_at(container, "Service").empty()) continue;
    left.push_back("container " + text_at(container, "Name") + on_host);
  }
  if (const uint64_t count = number_at(host.docker, "AnonymousVolumes"); count != 0) {
    left.push_back("anonymous volumes" + on_host + ": " + std::to_string(count));
  }
  for (const Value& image : items_at(host.facts, "Images")) {
    left.push_back("image " + text_at(image, "Name") + on_host);
  }
  for (const auto& [path, user] : paths_used_by_shoal(situation, host)) {
    const std::string part = entry_at(host.facts, "Paths", path);
    if (part.empty()) continue;
    left.push_back(format("{}{}: It is in Docker's directory, and Shoal's {} uses it.{}", path,
                          on_host, user, advice_for_agents(host, part)));
  }
}

}  // namespace

FinishPlan plan_finish(const Situation& situation, const Scope& scope) {
  FinishPlan plan;
  // The tasks of a job stay in Swarm until now, and their anonymous volumes go with them.
  const bool has_jobs = std::ranges::any_of(scope.services, &Service::finished);
  if (scope.whole || has_jobs || may_have_volumes(situation, scope.services)) {
    plan.refusals = check_silent_nodes(situation);
  }
  for (const Service* service : scope.services) {
    append(plan.refusals, check_anonymous_data(situation, service->name, kDockerSide));
  }
  VolumesByHost used = volumes_of(situation, scope.services);
  for (const Host& host : situation.hosts) {
    for (const Value& volume : items_at(host.docker, "Volumes")) {
      const bool is_used = used[&host].contains(text_at(volume, "Name"));
      if (scope.whole || is_used) plan_last_copy(situation, host, volume, is_used, plan);
    }
    if (scope.whole) list_rest(situation, host, plan.only_in_docker);
  }
  return plan;
}

std::map<std::string, std::string> paths_used_by_shoal(const Situation& situation,
                                                       const Host& host) {
  std::map<std::string, std::string> users;
  if (!situation.shoal) return users;
  for (const Service& service : situation.shoal->services) {
    const auto paths = mount_sources(service, *situation.swarm.node(host.swarm_node), "bind");
    if (!paths) continue;  // Its containers show the paths.
    for (const std::string& path : *paths) users.emplace(path, "service " + service.name);
  }
  for (const Value& container : items_at(host.shoal, "Containers")) {
    for (const std::string& path : texts_at(container, "Binds")) {
      users.emplace(path, "container " + text_at(container, "Name"));
    }
  }
  for (const Value& volume : items_at(host.shoal, "Volumes")) {
    const std::string device = text_at(volume, "Options.device");
    if (device.starts_with('/')) users.emplace(device, "volume " + text_at(volume, "Name"));
  }
  return users;
}

}  // namespace shoal::cli::migrate
