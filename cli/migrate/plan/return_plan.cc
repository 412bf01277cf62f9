#include "cli/migrate/plan/return_plan.h"

#include <algorithm>

#include "cli/migrate/plan/placement.h"

namespace shoal::cli::migrate {
namespace {

// A task may have gone to another node since the move, and then that node has the newest data.
void follow_tasks(const Service& own, const Situation& situation, Service& service,
                  Remarks& remarks) {
  for (size_t slot = 0; slot < own.nodes.size(); ++slot) {
    const Host* const host = situation.host_in_shoal(own.nodes[slot]);
    if (host == nullptr) {
      remarks.refusals.push_back(service.name + " runs on " +
                                 hostname_of(*situation.shoal, own.nodes[slot]) +
                                 ", which is not in the Swarm or does not answer.");
    } else if (slot < service.nodes.size()) {
      service.nodes[slot] = host->swarm_node;
    }
  }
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
  // A node that was removed from the Swarm is lost for good, with its data.
  std::erase_if(service.nodes, [&situation](const std::string& id) {
    return situation.swarm.node(id) == nullptr;
  });
  for (const std::string& id : std::set(service.nodes.begin(), service.nodes.end())) {
    if (!is_unusable(id)) continue;
    remarks.refusals.push_back(service.name + " has data on " + hostname_of(situation.swarm, id) +
                               ", which does not answer or is not active in the Swarm.");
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
      if (own != nullptr && state == "moved") check_volume_users(host, name, plan, plan.remarks);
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
    if (service->finished) continue;
    if (service->target != situation.shoal->id()) {
      plan.remarks.refusals.push_back(service->name + " has moved to another Shoal cluster, " +
                                      service->target + ".");
    }
    Service& returning = plan.to_start.emplace_back(*service);
    returning.phase = Phase::kReturning;
    if (own != nullptr) follow_tasks(*own, situation, returning, plan.remarks);
    check_nodes(situation, returning, plan.remarks);
  }
  plan.needed = has_begun || !plan.to_remove.empty();
  check_volumes(situation, group, plan);
  check_neighbors(situation, scope, group, plan.remarks);
  return plan;
}

}  // namespace shoal::cli::migrate
