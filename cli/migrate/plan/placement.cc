#include "cli/migrate/plan/placement.h"

#include <algorithm>
#include <map>

#include "cli/migrate/plan/service.h"
#include "model/rules/service_rules.h"

namespace shoal::cli::migrate {
namespace {

// Constraints have no "or", so several nodes are allowed by excluding all others.
Value confined_spec(Value spec, size_t replicas, const std::set<std::string>& allowed,
                    const std::set<std::string>& all) {
  put(spec, kReplicasPath, uint64_t{replicas});
  drop_entry(spec, kPlacementPath, "Preferences");
  add_constraint(spec, kPlacingConstraint);
  if (allowed.size() == 1) {
    add_constraint(spec, "node.id==" + *allowed.begin());
    return spec;
  }
  for (const std::string& node : all) {
    if (!allowed.contains(node)) add_constraint(spec, "node.id!=" + node);
  }
  return spec;
}

std::vector<PlacingStep> slot_by_slot(const Value& spec, const std::vector<std::string>& nodes,
                                      const std::set<std::string>& all) {
  std::vector<PlacingStep> steps;
  std::set<std::string> allowed;
  std::map<std::string, size_t> tasks;
  for (const std::string& node : nodes) {
    allowed.insert(node);
    PlacingStep step{confined_spec(spec, steps.size() + 1, allowed, all), {}};
    for (const std::string& other : allowed) {
      if (other != node && tasks[other] <= tasks[node]) step.paused.insert(other);
    }
    ++tasks[node];
    steps.push_back(std::move(step));
  }
  return steps;
}

}  // namespace

bool keeps_local_data(const Value& spec) {
  return std::ranges::any_of(items_at(spec, kMountsPath), [](const Value& mount) {
    const std::string type = text_at(mount, "Type");
    const std::string source = text_at(mount, "Source");
    if (source.empty() || source.ends_with(".sock")) return false;
    return type == "volume" || (type == "bind" && !flag_at(mount, "ReadOnly"));
  });
}

bool depends_on_slots(const Value& spec) {
  const std::string text = at(spec, "TaskTemplate.ContainerSpec").json();
  return keeps_local_data(spec) && text.find(".Task.Slot") != std::string::npos;
}

Result<std::vector<PlacingStep>> placing_steps(const Value& spec, std::vector<std::string> nodes,
                                               const std::set<std::string>& all) {
  const uint64_t replicas = number_at(spec, kReplicasPath);
  if (nodes.size() > replicas) nodes.resize(replicas);
  const std::set<std::string> allowed(nodes.begin(), nodes.end());
  const bool by_slot = allowed.size() > 1 && depends_on_slots(spec);
  if (allowed.empty() || (allowed == all && !by_slot)) return std::vector<PlacingStep>();
  std::vector<PlacingStep> steps;
  if (by_slot) {
    steps = slot_by_slot(spec, nodes, all);
  } else {
    steps.push_back({confined_spec(spec, nodes.size(), allowed, all), {}});
  }
  const bool fits = std::ranges::all_of(steps, [](const PlacingStep& step) {
    return items_at(step.spec, kConstraintsPath).size() <= manager::kMostConstraints;
  });
  if (fits) return steps;
  if (!keeps_local_data(spec)) return std::vector<PlacingStep>();
  return unimplemented(
      "its replicas have data on several nodes, and the cluster has too many other "
      "nodes to exclude them with constraints");
}

}  // namespace shoal::cli::migrate
