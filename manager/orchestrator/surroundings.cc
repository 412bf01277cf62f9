#include "manager/orchestrator/surroundings.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "manager/orchestrator/recovery_wait.h"
#include "model/node_conditions.h"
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

bool is_lost(const Node& node) {
  return node.status.state == NodeState::kDown && !is_cut_off(node);
}

}  // namespace

Surroundings surroundings_of(const Store& store, const Service& service, const SlotHomes& homes,
                             Rooms& rooms) {
  std::map<uint64_t, std::vector<Constraint>> former;
  for (const auto& [revision, spec] : service.former) former[revision] = constraints_of(spec);
  Surroundings around;
  around.task_history = store.cluster()->settings.task_history.value_or(kDefaultTaskHistory);
  around.retains = [&homes](const Task& task) { return homes.retains(task); };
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
    return allows(id, revision) && !is_lost(*store.node(id));
  };
  around.supplies = [&store](const Task& task) {
    if (task.generic_resources.empty()) return true;
    const Node* node = store.node(task.node_id);
    return node != nullptr &&
           offers_all(node->description.generic_resources, task.generic_resources);
  };
  if (store.check_version(kEvictionVersion)) {
    around.may_return = [allows, supplies = around.supplies](const Task& task) {
      return allows(task.node_id, task.revision) && supplies(task);
    };
  }
  around.answers = [&store](const NodeId& id) {
    const Node* node = store.node(id);
    return node != nullptr && node->status.state != NodeState::kDown;
  };
  around.suits = [&store, &service, wanted = constraints_of(service.spec.task)](const NodeId& id) {
    const Node* node = store.node(id);
    return node != nullptr &&
           supports_platform(node->description, service.spec.task.placement.platforms) &&
           std::ranges::all_of(wanted, [node](const Constraint& one) { return one.allows(*node); });
  };
  around.upgraded = store.check_version(kServiceUpdatesVersion).ok();
  around.tries_stable_slots = store.check_version(kSlotRecordsVersion).ok();
  around.starts_wait = homes.waits() && service.spec.mode == ServiceMode::kReplicated &&
                       recovery_warning(store, service).has_value();
  around.room = std::bind_front(&Rooms::for_successor, &rooms);
  around.room_at_target = std::bind_front(&Rooms::at_target, &rooms);
  around.lacks_node = std::bind_front(&Rooms::lacks_node, &rooms);
  return around;
}

void describe_nodes(const Store& store, const Service& service, const SlotHomes& homes,
                    std::span<const Task* const> tasks, std::span<const NodeId> slots,
                    Surroundings& around) {
  around.eligible.clear();
  for (auto* nodes : {&around.cut_off, &around.hung, &around.draining, &around.paused,
                      &around.stranded, &around.unwell}) {
    nodes->clear();
  }
  std::set<NodeId> inhabited;
  std::set<NodeId> awaited;
  for (const Task* task : tasks) {
    const Node* node = store.node(task->node_id);
    if (node == nullptr) continue;
    const Availability availability = node->spec.availability;
    if (is_cut_off(*node)) around.cut_off.insert(node->id);
    if (is_stranded(*node)) around.stranded.insert(node->id);
    if (cannot_stop_tasks(*node)) around.hung.insert(node->id);
    if (node->status.state != NodeState::kReady || is_impaired(*node) || is_shutting_down(*node)) {
      around.unwell.insert(node->id);
    }
    const bool serves = !is_lost(*node) && !is_held(*node);
    if (availability == Availability::kDrain && serves) around.draining.insert(node->id);
    // An update must not stop a task whose replacement would have to wait for the same node.
    if (homes.waits() && (availability == Availability::kPause || is_cut_off(*node))) {
      around.paused.insert(node->id);
    }
    if (slots.empty() || task->is_over() || task->desired != TaskState::kRunning) continue;
    if (!around.strands(*task)) inhabited.insert(node->id);
    if (around.awaited_until(*task)) awaited.insert(node->id);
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
      if (node->spec.availability == Availability::kPause || is_cut_off(*node)) {
        around.paused.insert(id);
      }
    }
  }
}

}  // namespace shoal::manager
