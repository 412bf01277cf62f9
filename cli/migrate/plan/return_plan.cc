#include "cli/migrate/plan/return_plan.h"

#include <algorithm>

#include "base/types/format.h"
#include "cli/migrate/plan/copies.h"
#include "cli/migrate/plan/data_nodes.h"
#include "cli/migrate/plan/placement.h"
#include "cli/migrate/plan/review.h"
#include "cli/migrate/plan/safeguards.h"
#include "model/settings/extensions.h"

namespace shoal::cli::migrate {
namespace {

// Without a task in Shoal, only the marks show that the service's bound files have left a node.
// `nodes` are in the Swarm.
std::vector<std::string> follow_binds(std::vector<std::string> nodes, const Service& service,
                                      const Situation& situation, Remarks& remarks) {
  const std::set<std::string> paths = writable_binds(service.spec);
  const auto successor_of = [&](const Host& host) -> const std::string* {
    for (const std::string& path : paths) {
      const auto moved = situation.moved_paths.find({path, host.shoal_node});
      if (moved != situation.moved_paths.end()) return &moved->second;
    }
    return nullptr;
  };
  for (std::string& node : nodes) {
    const Host* host = situation.host_in_swarm(node);
    for (size_t moves = 0; host != nullptr; ++moves) {
      node = host->swarm_node;
      const std::string* const next = successor_of(*host);
      if (next == nullptr || situation.is_given_up(*next)) break;
      host = moves < situation.hosts.size() ? situation.host_in_shoal(*next) : nullptr;
      if (host != nullptr) continue;
      const std::string name = hostname_of(*situation.shoal, *next);
      remarks.refusals.push_back(
          format("The bound files of {} have moved to {}, which is not in the Swarm or does not "
                 "answer. Bring it into the Swarm. If it is lost, pass `--give-up {}` to start "
                 "from the older files on {}.",
                 service.name, name, name, hostname_of(situation.swarm, node)));
    }
  }
  return nodes;
}

// A task may have gone to another node since the move, and then that node has the newest data.
void follow_data(const Service* own, const Situation& situation, Service& service,
                 Remarks& remarks) {
  const std::vector<std::string> running = own == nullptr ? std::vector<std::string>() : own->nodes;
  for (const std::string& node : running) {
    if (situation.host_in_shoal(node) != nullptr || situation.is_given_up(node)) continue;
    remarks.refusals.push_back(service.name + " runs on " + hostname_of(*situation.shoal, node) +
                               ", which is not in the Swarm or does not answer.");
  }
  const uint64_t replicas = number_at(service.spec, kReplicasPath);
  const uint64_t placed = std::max(service.nodes.size(), std::min(running.size(), replicas));
  if (is_replicated(service.spec) && replicas == 0 && keeps_local_data(service.spec)) {
    for (const std::string& node : starting_nodes(service, situation, 1)) {
      remarks.differences.push_back(service.name + " has no replicas in Swarm, which does not " +
                                    "know that its newest data is on " +
                                    hostname_of(situation.swarm, node) + ".");
    }
  }
  service.nodes = starting_nodes(service, situation, placed == 0 ? replicas : placed);
}

void note_lost_extensions(const Service& own, Remarks& remarks) {
  const std::vector<std::string> names = settings::extensions_in(own.spec);
  if (names.empty()) return;
  remarks.differences.push_back(own.name + " starts in Swarm without these settings, which only " +
                                "Shoal has: " + listed(names) + ".");
}

// A bind has data only where the service has run, whereas any node may have its volumes.
bool needs_silent_nodes(const Situation& situation, const Group& group) {
  for (const Service* service : group) {
    for (const std::string& node : service->nodes) {
      if (keeps_local_data(service->spec) && situation.host_in_swarm(node) == nullptr) return true;
    }
  }
  return may_have_volumes(situation, group);
}

void check_nodes(const Situation& situation, Service& service, Remarks& remarks) {
  const auto is_unusable = [&situation](const std::string& id) {
    return situation.host_in_swarm(id) == nullptr || !takes_tasks(*situation.swarm.node(id));
  };
  if (!keeps_local_data(service.spec)) {
    std::erase_if(service.nodes, is_unusable);
    service.running = std::min<uint64_t>(service.running, service.nodes.size());
    return;
  }
  service.running = std::min<uint64_t>(service.running, service.nodes.size());
  for (const std::string& id : std::set(service.nodes.begin(), service.nodes.end())) {
    if (!is_unusable(id)) continue;
    remarks.refusals.push_back(service.name + " has data on " + hostname_of(situation.swarm, id) +
                               ", which is not active in the Swarm.");
  }
  std::set<std::string> all;
  for (const Value& node : situation.swarm.nodes) all.insert(text_at(node, "ID"));
  if (const auto steps = placing_steps(service.spec, service.nodes, all); !steps) {
    remarks.refusals.push_back(service.name + " cannot return: " + steps.error().message + ".");
  }
}

void check_volume_users(const Host& host, const std::string& volume, const Return& plan,
                        Remarks& remarks) {
  const std::vector<std::string> leaving = names_of(plan.leaving);
  for (const Value* survey : {&host.docker, &host.shoal}) {
    for (const Value& container : items_at(*survey, "Containers")) {
      const bool leaves =
          survey == &host.shoal && std::ranges::count(leaving, text_at(container, "Service")) != 0;
      if (leaves || !flag_at(container, "Running") ||
          find_item(items_at(container, "Volumes"), "", volume) == nullptr) {
        continue;
      }
      remarks.refusals.push_back(std::string(survey == &host.shoal ? "Shoal's" : "Docker's") +
                                 " container " + text_at(container, "Name") + " on " + host.name +
                                 " uses the volume " + volume + ". Stop it first.");
    }
  }
}

void check_volumes(const Situation& situation, const Group& group, Return& plan) {
  for (const Host& host : situation.hosts) {
    std::set<std::string> names;
    for (const Service* service : group)
      names.merge(situation.volumes_on(*service, host.swarm_node));
    for (const std::string& name : names) {
      const std::string state = entry_at(host.volume_states, "", name);
      plan.needed = plan.needed || !state.empty();
      const Value* const own = find_item(items_at(host.shoal, "Volumes"), "Name", name);
      const VolumePlan step = plan_volume(situation, host, name, true);
      const std::string what = "volume " + name + " on " + host.name + ": ";
      if (!step.refusal.empty()) plan.remarks.refusals.push_back(what + step.refusal);
      if (own != nullptr && (state == "moved" || step.copies || !step.chosen.empty())) {
        check_volume_users(host, name, plan, plan.remarks);
      }
      if (state == "moved" && text_at(host.volume(name), "Newest") == kDockerSide &&
          step.chosen.empty() && step.refusal.empty()) {
        plan.remarks.differences.push_back(
            what + "Shoal's copy is gone or older, so Swarm starts with Docker's.");
      }
    }
  }
}

// Such a service would find its volume gone, even if it has no task now.
void check_other_users(const Situation& situation, const Group& group, Return& plan) {
  std::set<std::string> volumes;
  for (const auto& [host, names] : volumes_of(situation, group)) {
    for (const std::string& name : names) {
      if (!at(host->volume(name), kShoalSide).is_null()) volumes.insert(name);
    }
  }
  if (!situation.shoal) return;
  for (const Service& other : situation.shoal->services) {
    if (std::ranges::count(plan.to_remove, &other) != 0) continue;
    for (const std::string& name : situation.volumes_anywhere(other)) {
      if (!volumes.contains(name)) continue;
      plan.remarks.refusals.push_back("Shoal's service " + other.name + " mounts the volume " +
                                      name + ", and would stay in Shoal without it.");
    }
  }
}

void check_neighbors(const Situation& situation, const Scope& scope, const Group& group,
                     Remarks& remarks) {
  std::set<std::string> networks, volumes, sentences;
  for (const Service* service : group) {
    for (const std::string& id : networks_of(*service)) networks.insert(id);
    volumes.merge(situation.volumes_anywhere(*service));
  }
  for (const Service& other : situation.swarm.services) {
    if (scope.contains(other) || other.phase == Phase::kUntouched) continue;
    for (const std::string& name : situation.volumes_anywhere(other)) {
      if (!volumes.contains(name)) continue;
      remarks.refusals.push_back(other.name + " shares the volume " + name +
                                 ". Return both with one command.");
    }
    for (const std::string& id : networks_of(other)) {
      const Value* const network = find_item(situation.swarm.networks, "Id", id);
      if (!networks.contains(id) || network == nullptr || is_predefined(*network)) continue;
      sentences.insert(other.unit() + " stays in Shoal, so it will not reach these services on " +
                       text_at(*network, "Name") + ".");
    }
  }
  remarks.differences.insert(remarks.differences.end(), sentences.begin(), sentences.end());
}

}  // namespace

Return plan_return(const Situation& situation, const Scope& scope, const Group& group) {
  Return plan;
  const bool has_begun = std::ranges::any_of(
      group, [](const Service* service) { return service->phase != Phase::kUntouched; });
  for (const Service* service : group) {
    const Service* const own = situation.shoal->service(service->name);
    // Without such a proof, a service of the same name is unrelated.
    const bool is_copy =
        service->phase != Phase::kUntouched ||
        (service->finished && (own == nullptr || has_begun ||
                               entry_at(own->spec, "Labels", kOriginLabel) == service->id));
    if (!is_copy) continue;
    plan.leaving.push_back(service);
    if (own != nullptr) plan.to_remove.push_back(own);
    append(plan.remarks.refusals, check_anonymous_data(situation, service->name, kShoalSide));
    if (service->finished) continue;
    if (service->target != situation.shoal->id()) {
      plan.remarks.refusals.push_back(service->name + " has moved to another Shoal cluster, " +
                                      service->target + ".");
    }
    Service& returning = plan.to_start.emplace_back(*service);
    returning.phase = Phase::kReturning;
    if (own != nullptr) note_lost_extensions(*own, plan.remarks);
    follow_data(own, situation, returning, plan.remarks);
    // Before the service has run in Shoal, a mark may be left from an earlier migration.
    if (service->phase == Phase::kMoved && (own == nullptr || own->running == 0)) {
      returning.nodes = follow_binds(std::move(returning.nodes), *service, situation, plan.remarks);
    }
    review_ports(returning, situation.swarm, "Swarm", plan.remarks);
    check_nodes(situation, returning, plan.remarks);
  }
  plan.needed = has_begun || !plan.to_remove.empty();
  if (needs_silent_nodes(situation, group)) {
    append(plan.remarks.refusals, check_silent_nodes(situation));
  }
  append(plan.remarks.refusals, check_outsiders(situation, group));
  check_volumes(situation, group, plan);
  check_other_users(situation, group, plan);
  check_neighbors(situation, scope, group, plan.remarks);
  return plan;
}

}  // namespace shoal::cli::migrate
