#include "manager/orchestrator/surroundings.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "manager/orchestrator/recovery_wait.h"
#include "model/placement/constraint.h"
#include "model/placement/platform.h"

namespace shoal::manager {
namespace {

std::vector<Constraint> constraints_of(const TaskSpec& spec) {
  std::vector<Constraint> out;
  for (const std::string& text : spec.placement.constraints) {
    if (auto constraint = Constraint::parse(text)) out.push_back(*std::move(constraint));
  }
  return out;
}

}  // namespace

void consult_homes(const SlotHomes& homes, Surroundings& around) {
  around.retains = [&homes](const Task& task) { return homes.retains(task); };
  around.awaits_writer = [&homes](const Task& ready) {
    return std::ranges::any_of(homes.writers(ready.slot), [&](const Task* writer) {
      return writer->node_id != ready.node_id && homes.is_in_doubt(*writer);
    });
  };
  around.one_writer = homes.has_one_writer();
  around.sole_slot = homes.sole_slot();
  around.stays_on_node =
      (homes.waits() && !homes.has_only_shared_data()) || homes.service().is_global();
}

Surroundings surroundings_of(const Store& store, const Service& service, const SlotHomes& homes,
                             Rooms& rooms) {
  std::map<uint64_t, std::vector<Constraint>> former;
  for (const auto& [revision, spec] : service.former) former[revision] = constraints_of(spec);
  Surroundings around;
  around.task_history = store.cluster()->settings.task_history.value_or(kDefaultTaskHistory);
  consult_homes(homes, around);
  const auto allows = [&store, wanted = constraints_of(service.spec.task),
                       former = std::move(former)](const NodeId& id, uint64_t revision) {
    const Node* node = store.node(id);
    if (node == nullptr || node->spec.availability == Availability::kDrain) return false;
    const auto holds = [node](const Constraint& constraint) { return constraint.allows(*node); };
    const auto own = former.find(revision);
    return std::ranges::all_of(wanted, holds) ||
           (own != former.end() && std::ranges::all_of(own->second, holds));
  };
  around.keeps = [&store, allows](const NodeId& id, uint64_t revision) {
    return allows(id, revision) && rules_of(phase_of(store.node(id))).keeps_tasks;
  };
  around.supplies = [&store](const Task& task) {
    if (task.generic_resources.empty()) return true;
    const Node* node = store.node(task.node_id);
    return node != nullptr &&
           offers_all(node->description.generic_resources, task.generic_resources);
  };
  around.may_return = [allows, supplies = around.supplies](const Task& task) {
    return allows(task.node_id, task.revision) && supplies(task);
  };
  around.phase = [&store](const NodeId& id) { return phase_of(store.node(id)); };
  around.availability = [&store](const NodeId& id) {
    const Node* node = store.node(id);
    return node != nullptr ? node->spec.availability : Availability::kActive;
  };
  around.suits = [&store, &service, wanted = constraints_of(service.spec.task)](const NodeId& id) {
    const Node* node = store.node(id);
    return node != nullptr &&
           supports_platform(node->description, service.spec.task.placement.platforms) &&
           std::ranges::all_of(wanted, [node](const Constraint& one) { return one.allows(*node); });
  };
  around.starts_wait = homes.waits() && service.spec.mode == ServiceMode::kReplicated &&
                       recovery_warning(store, service).has_value();
  around.room = std::bind_front(&Rooms::for_successor, &rooms);
  around.room_at_target = std::bind_front(&Rooms::at_target, &rooms);
  around.lacks_node = std::bind_front(&Rooms::lacks_node, &rooms);
  return around;
}

void find_eligible_nodes(const Store& store, const Service& service,
                         std::span<const Task* const> tasks, std::span<const NodeId> slots,
                         Surroundings& around) {
  around.eligible.clear();
  if (slots.empty()) return;
  std::set<NodeId> inhabited;
  std::set<NodeId> awaited;
  for (const Task* task : tasks) {
    if (task->is_over() || task->desired != TaskState::kRunning) continue;
    if (!around.strands(*task)) inhabited.insert(task->node_id);
    if (around.awaited_until(*task)) awaited.insert(task->node_id);
  }
  for (const NodeId& id : slots) {
    const Node* node = store.node(id);
    if (node == nullptr) continue;
    // Whether it has room is looked at when the task is placed there.
    const bool open =
        node->status.state == NodeState::kReady && node->spec.availability == Availability::kActive;
    if (awaited.contains(id) ||
        ((open || inhabited.contains(id)) && around.keeps(id, service.revision))) {
      around.eligible.push_back(id);
    }
  }
}

}  // namespace shoal::manager
