// The part of the review that judges one service.
#include <algorithm>

#include "base/types/format.h"
#include "cli/migrate/plan/copies.h"
#include "cli/migrate/plan/data_nodes.h"
#include "cli/migrate/plan/placement.h"
#include "cli/migrate/plan/review.h"
#include "cli/migrate/plan/safeguards.h"
#include "model/rules/service_rules.h"
#include "model/settings/service_spec.h"
#include "model/settings/spec_schema.h"
#include "model/spec/limits.h"
#include "model/spec/task_spec.h"
#include "model/wire/service_wire.h"

namespace shoal::cli::migrate {
namespace {

// These are the managers' own checks, as far as they need no cluster.
Status check_as_shoal_would(const Value& json, const Situation& situation,
                            std::vector<std::string>& warnings) {
  settings::NormalizedSpec normalized = settings::normalize_spec(json);
  if (!normalized.mistake.empty()) return invalid_argument(normalized.mistake);
  for (const std::string& path : normalized.unknown) warnings.push_back(path + " is ignored");
  // The managers expect IDs, and Swarm's have the same form.
  Value::Array uses = items_at(normalized.spec, kNetworksPath);
  for (Value& use : uses) {
    const Value* const network = situation.swarm.network_named(text_at(use, "Target"));
    if (network != nullptr && !is_predefined(*network)) put(use, "Target", text_at(*network, "Id"));
  }
  if (!uses.empty()) put(normalized.spec, kNetworksPath, std::move(uses));
  settings::TranslatedSpec translated = settings::translate_spec(normalized.spec);
  warnings.insert(warnings.end(), translated.warnings.begin(), translated.warnings.end());
  SHOAL_TRY(translated.status);
  translated.spec.mutable_task()->set_container(translated.container.SerializeAsString());
  const manager::ServiceSpec spec = SHOAL_TRY(manager::wire::from_wire(translated.spec));
  SHOAL_TRY(manager::check_service_spec(spec));
  SHOAL_TRY(check_service_limits(spec));
  return check_tasks_can_run(spec);
}

void review_progress(const Service& service, const Situation& situation, Remarks& remarks) {
  if (service.restarted) {
    remarks.refusals.push_back(
        "It was started in Swarm after the migration had stopped it. Run `docker service update "
        "--constraint-add " +
        std::string(kStoppedConstraint) + " " + service.name + "` to stop it.");
  }
  if (service.busy) {
    remarks.refusals.emplace_back("An update or a run of it is in progress. Wait until it ends.");
  }
  if (!situation.shoal) return;
  if (service.phase != Phase::kUntouched && service.target != situation.shoal->id()) {
    remarks.refusals.push_back("It is moving to another Shoal cluster, " + service.target + ".");
  }
  if (service.phase == Phase::kUntouched && !service.finished &&
      situation.shoal->service(service.name) != nullptr) {
    remarks.refusals.emplace_back("Shoal already has another service of this name.");
  }
}

void review_binds(const Service& service, const Value& node, const Situation& situation,
                  Remarks& remarks) {
  const Host* const host = situation.host_in_swarm(text_at(node, "ID"));
  const std::string root = host == nullptr ? "/var/lib/docker" : text_at(host->docker, "RootDir");
  if (const auto volumes = mount_sources(service, node, "volume"); !volumes) {
    remarks.refusals.push_back("Shoal cannot follow it: " + volumes.error().message + ".");
  }
  const Result<std::set<std::string>> binds = mount_sources(service, node, "bind");
  if (!binds) {
    return remarks.refusals.push_back("Shoal cannot follow it: " + binds.error().message + ".");
  }
  for (const std::string& path : *binds) {
    std::string part = host == nullptr ? "" : entry_at(host->facts, "Paths", path);
    if (part.empty() && path.starts_with(root + "/")) part = path.substr(root.size() + 1);
    if (part.starts_with("volumes/") && part != "volumes/") {
      remarks.refusals.push_back("It binds " + path +
                                 ", which would go with Docker. Mount the volume by its name.");
    } else if (path == root || !part.empty()) {
      remarks.differences.push_back("It binds " + path +
                                    ", which has Docker's files for as long as they exist.");
    }
  }
}

void review_task_node(const Service& service, const std::string& id, const Situation& situation,
                      Remarks& remarks) {
  const std::string name = hostname_of(situation.swarm, id);
  const Host* const host = situation.host_in_swarm(id);
  const Value* const node = situation.swarm.node(id);
  const Value* const own = host == nullptr ? nullptr : situation.shoal->node(host->shoal_node);
  if (own == nullptr || node == nullptr) {
    return remarks.refusals.push_back("It runs on " + name +
                                      ", which has not joined Shoal or does not answer.");
  }
  Remarks ignored;
  if (text_at(translate_node(*node, *own, situation, ignored), "Availability") != "active") {
    remarks.refusals.push_back("It runs or has data on " + name +
                               ", which takes no new tasks. Make that node " +
                               "active in both clusters.");
  }
  if (at(service.spec, kConstraintsPath).json().find("node.role") != std::string::npos &&
      text_at(*node, "Spec.Role") != text_at(*own, "Spec.Role")) {
    remarks.refusals.push_back("It has a constraint on node.role, and " + name +
                               " has another role in Shoal.");
  }
  if (!items_at(service.spec, "TaskTemplate.Resources.Reservations.GenericResources").empty() &&
      items_at(*own, "Description.Resources.GenericResources").empty()) {
    remarks.refusals.push_back("It reserves generic resources, and shoald on " + name +
                               " has none. Set node-generic-resources there.");
  }
}

void review_placement(const Service& service, const Situation& situation, Remarks& remarks) {
  std::set<std::string> all;
  for (const Value& node : situation.swarm.nodes) all.insert(text_at(node, "ID"));
  if (const auto steps = placing_steps(service.spec, service.nodes, all); !steps) {
    remarks.refusals.push_back("It must be moved by hand: " + steps.error().message + ".");
  }
  if (service.has_slot_gaps && depends_on_slots(service.spec)) {
    remarks.refusals.emplace_back(
        "Its slots have gaps, so its replicas would get other numbers and other data.");
  }
  if (service.slots > service.nodes.size() + kMaxDeclaredSlots) {
    remarks.refusals.emplace_back("Over 120 of its slots have a volume but no task. Scale it up.");
  }
  if (!situation.shoal) return;
  std::vector<std::string> nodes = service.nodes;
  const size_t count = nodes.empty() ? number_at(service.spec, kReplicasPath) : nodes.size();
  if (!service.finished) append(nodes, starting_nodes(service, situation, count));
  if (service.phase != Phase::kUntouched) {
    std::erase_if(nodes, [&situation](const std::string& node) {
      return situation.is_given_up(node) || situation.swarm.node(node) == nullptr;
    });
  }
  for (const std::string& node : std::set(nodes.begin(), nodes.end())) {
    review_task_node(service, node, situation, remarks);
  }
}

void review_anonymous_volumes(const Service& service, const Situation& situation,
                              Remarks& remarks) {
  const auto refusals = check_anonymous_data(situation, service.name, kDockerSide);
  if (!refusals.empty()) return append(remarks.refusals, refusals);
  for (const Host& host : situation.hosts) {
    for (const Value& container : items_at(host.docker, "Containers")) {
      if (text_at(container, "Service") != service.name) continue;
      for (const std::string& target : texts_at(container, "AnonymousMounts")) {
        remarks.differences.push_back("Its files in " + target +
                                      " are in an anonymous volume, which is not copied. Copy "
                                      "them out first if you need them.");
      }
    }
  }
}

void review_leftovers(const Service& service, const Situation& situation, Remarks& remarks) {
  if (!is_replicated(service.spec) || !situation.shoal) return;
  // That service may be using the volumes.
  if (situation.shoal->service(service.name) != nullptr) return;
  for (const Host& host : situation.hosts) {
    for (const Value& volume : items_at(host.facts, "Leftovers")) {
      if (text_at(volume, "Service") != service.name) continue;
      remarks.refusals.push_back(format(
          "It would start with the files that an earlier service of this name has left in "
          "{}. If you need them, copy {} first. Then run `shoal volume rm {}` on {}.",
          text_at(volume, "Target"), text_at(volume, "Path"), text_at(volume, "Name"), host.name));
    }
  }
}

void review_shared_volumes(const Service& service, const Situation& situation, const Scope& scope,
                           Remarks& remarks) {
  const std::set<std::string> own = situation.volumes_anywhere(service);
  if (own.empty()) return;
  for (const Service& other : situation.swarm.services) {
    if (scope.contains(other) || situation.has_moved(other)) continue;
    for (const std::string& name : situation.volumes_anywhere(other)) {
      if (!own.contains(name)) continue;
      remarks.refusals.push_back("It shares the volume " + name + " with " + other.unit() +
                                 ". Move both with one command.");
    }
  }
}

// `spec` names its networks.
void review_way_out(const Value& spec, const Cluster& swarm, Remarks& remarks) {
  const auto is_in_mesh = [](const Value& port) { return text_at(port, "PublishMode") != "host"; };
  const auto is_internal = [&swarm](const Value& use) {
    const Value* const network = swarm.network_named(text_at(use, "Target"));
    return network != nullptr && flag_at(*network, "Internal");
  };
  const Value::Array& uses = items_at(spec, kNetworksPath);
  if (uses.empty() || !std::ranges::all_of(uses, is_internal) ||
      std::ranges::none_of(items_at(spec, "EndpointSpec.Ports"), is_in_mesh) ||
      !entry_at(spec, "Labels", "shoal.allow.out").empty()) {
    return;
  }
  remarks.differences.emplace_back(
      "It has only internal networks, so its tasks will no longer reach their host or the outside. "
      "If they must, list the destinations in the service label shoal.allow.out.");
}

void remove_repeats(std::vector<std::string>& sentences) {
  std::set<std::string> seen;
  std::erase_if(sentences, [&seen](const std::string& each) { return !seen.insert(each).second; });
}

}  // namespace

void review_ports(const Service& service, const Cluster& cluster, const char* owner,
                  Remarks& remarks) {
  const auto mesh_ports = [](const Service& each) {
    std::set<std::string> ports;
    for (const Value& port : items_at(each.spec, "EndpointSpec.Ports")) {
      if (text_at(port, "PublishMode") == "host") continue;
      ports.insert(at(port, "PublishedPort").text() + "/" + text_at(port, "Protocol"));
    }
    return ports;
  };
  const std::set<std::string> wanted = mesh_ports(service);
  for (const Service& other : cluster.services) {
    for (const std::string& port : mesh_ports(other)) {
      if (other.name == service.name || other.phase != Phase::kUntouched || !wanted.contains(port))
        continue;
      remarks.refusals.push_back(owner + ("'s service " + other.name) + " already publishes " +
                                 port + ".");
    }
  }
}

Remarks review_service(const Service& service, const Situation& situation, const Scope& scope) {
  Remarks remarks;
  review_progress(service, situation, remarks);
  if (situation.has_moved(service)) return remarks;
  std::vector<std::string> warnings;
  const Value spec = translate_service(service, situation, remarks);
  if (const Status valid = check_as_shoal_would(spec, situation, warnings); !valid) {
    remarks.refusals.push_back("Shoal refuses it: " + valid.error().message + ".");
  }
  for (const std::string& warning : warnings) {
    remarks.differences.push_back("Shoal warns: " + warning + ".");
  }
  if (service.paused) {
    remarks.differences.emplace_back("Its update is paused. In Shoal, all tasks get the new spec.");
  }
  for (const Value& node : situation.swarm.nodes) review_binds(service, node, situation, remarks);
  review_way_out(spec, situation.swarm, remarks);
  review_placement(service, situation, remarks);
  if (situation.shoal) review_ports(service, *situation.shoal, "Shoal", remarks);
  if (!service.finished) review_anonymous_volumes(service, situation, remarks);
  review_leftovers(service, situation, remarks);
  review_shared_volumes(service, situation, scope, remarks);
  remove_repeats(remarks.differences);
  remove_repeats(remarks.refusals);
  return remarks;
}

}  // namespace shoal::cli::migrate
