#include "manager/control/rebalance.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "manager/orchestrator/slot_homes.h"
#include "manager/scheduler/balance.h"
#include "model/node_conditions.h"
#include "model/rules/rules.h"
#include "model/settings/service_labels.h"
#include "model/task_conditions.h"

namespace shoal::manager::control {
namespace {

// Where a slot runs once the moves in progress have finished.
struct SlotPosition {
  const Task* task = nullptr;    // the newest one
  const Task* moving = nullptr;  // a marked task that has not ended
  NodeId node;
};

std::vector<SlotPosition> slot_positions(const Store& store, const Service& service) {
  std::vector<const Task*> tasks = store.tasks_of(service.id);
  std::ranges::sort(tasks, {}, [](const Task* task) { return task->created_at; });
  std::map<std::pair<uint32_t, NodeId>, SlotPosition> slots;
  for (const Task* task : tasks) {
    const bool marked = !task->move_to.empty() && task->desired != TaskState::kRemove;
    if (task->is_over() || task->status.state == TaskState::kPending) continue;
    if (!is_wanted(*task) && !marked) continue;
    SlotPosition& slot = slots[{task->slot, service.is_global() ? task->node_id : NodeId()}];
    slot.task = task;
    slot.node = marked ? task->move_to : task->node_id;
    if (marked) {
      slot.moving = task;
    } else if (slot.moving != nullptr && !is_wanted(*slot.moving) && is_serving(task->status)) {
      slot.moving = nullptr;  // Its node may be down, and never report its end.
    }
  }
  std::vector<SlotPosition> out;
  out.reserve(slots.size());
  for (const auto& [key, slot] : slots) out.push_back(slot);
  return out;
}

// Returns why no task of the service may move, or "".
std::string service_pin(const Store& store, const Service& service,
                        const SummarizeContainer& summarize) {
  if (parse_slot_labels(service.spec).stable) return "the service has the label shoal.stable";
  const ContainerSummary container = summarize(service.spec.task);
  const std::set<std::string>& volumes = container.local_volumes;
  if (!volumes.empty()) return "the service uses the local volume " + printable(*volumes.begin());
  const SlotHomes homes = SlotHomes::without_slots(store, service, summarize);
  if (homes.waits() && !homes.has_only_shared_data()) {
    const std::set<std::string>& paths = container.data_paths;
    return "the service has its data in " +
           (paths.empty() ? std::string("an anonymous volume") : printable(*paths.begin()));
  }
  switch (service.update.state) {
    case UpdateState::kUpdating:
      return "an update is in progress";
    case UpdateState::kRollingBack:
      return "a rollback is in progress";
    case UpdateState::kPaused:
      return "an update is paused";
    case UpdateState::kRollbackPaused:
      return "a rollback is paused";
    default:
      return "";
  }
}

// Returns why the slot may not move, or "".
std::string slot_pin(const SlotPosition& slot, const Node& node) {
  if (slot.moving != nullptr) return "it is already moving";
  if (node.spec.availability == Availability::kPause) return "its node is paused";
  if (node.spec.availability == Availability::kDrain) return "the drain of its node moves it";
  if (is_impaired(node)) return "on its node, " + node.status.message;
  if (!takes_part_in_balance(node)) return "its node is not ready";
  if (!is_serving(slot.task->status)) return "it is not running";
  return "";
}

class RebalancePlanner {
 public:
  RebalancePlanner(const Store& store, bool even_load) : store_(store) {
    input_.even_load = even_load;
    input_.nodes = store.nodes();
    std::ranges::stable_sort(input_.nodes, {},
                             [](const Node* node) { return node->description.hostname; });
    input_.other_tasks.resize(input_.nodes.size());
    for (const Node* node : input_.nodes) {
      index_of_.emplace(node->id, index_of_.size());
      scheduler_.set_node(*node, {node->description.nano_cpus, node->description.memory});
    }
  }

  // Counts the tasks of a service that is not rebalanced. Jobs take room, but only for a while.
  void add_other(const Service& service) {
    for (const SlotPosition& slot : take_room(service)) {
      if (!service.is_job()) ++input_.other_tasks[index_of_.at(slot.node)];
    }
  }

  void add_balanced(const Service& service, std::string pin) {
    const PerNode zeros(input_.nodes.size());
    BalancedService& counts = input_.services.emplace_back(BalancedService{&service, zeros, zeros});
    Candidates& candidates = candidates_.emplace_back();
    candidates.pin = std::move(pin);
    for (const SlotPosition& slot : take_room(service)) {
      const size_t node = index_of_.at(slot.node);
      ++counts.tasks[node];
      if (slot.moving != nullptr) plan_.moves.push_back({slot.moving, slot.moving->move_to, true});
      std::string reason = slot_pin(slot, *input_.nodes[node]);
      if (candidates.pin.empty() && reason.empty()) {
        candidates.movable[node].push_back(slot.task);
        continue;
      }
      ++counts.pinned[node];
      if (slot.moving != nullptr) continue;
      candidates.pinned[node] = {&service, slot.task, std::move(reason)};
    }
  }

  RebalancePlan finish() && {
    const Balance balance = plan_balance(input_, scheduler_);
    for (size_t i = 0; i < candidates_.size(); ++i) add_moves(i, balance.tasks[i]);
    for (const Surplus& surplus : balance.surpluses) add_stay(surplus);
    std::ranges::sort(plan_.moves, {}, [this](const PlannedMove& move) {
      return std::tie(store_.service(move.task->service_id)->spec.name, move.task->slot);
    });
    std::ranges::sort(plan_.stays, {}, [](const PlannedStay& stay) {
      return std::pair(stay.service->spec.name, stay.task == nullptr ? 0 : stay.task->slot);
    });
    return std::move(plan_);
  }

 private:
  // The tasks of one service, by the index of their node.
  struct Candidates {
    std::string pin;
    std::map<size_t, std::vector<const Task*>> movable;  // by slot
    std::map<size_t, PlannedStay> pinned;                // one example
  };

  std::vector<SlotPosition> take_room(const Service& service) {
    std::vector<SlotPosition> slots = slot_positions(store_, service);
    std::erase_if(slots,
                  [this](const SlotPosition& slot) { return !index_of_.contains(slot.node); });
    for (const SlotPosition& slot : slots) {
      const TaskSpec* spec = service.task_of(slot.task->revision);
      scheduler_.add_task(slot.node, service, spec != nullptr ? *spec : service.spec.task);
    }
    return slots;
  }

  void add_moves(size_t service, const PerNode& after) {
    const PerNode& before = input_.services[service].tasks;
    std::vector<const Task*> leaving;
    for (auto& [node, tasks] : candidates_[service].movable) {
      for (uint32_t count = before[node]; count > after[node]; --count) {
        leaving.push_back(tasks.back());
        tasks.pop_back();
      }
    }
    auto task = leaving.begin();
    for (size_t node = 0; node < after.size(); ++node) {
      for (uint32_t count = before[node]; count < after[node]; ++count) {
        plan_.moves.push_back({*task++, input_.nodes[node]->id, false});
      }
    }
  }

  void add_stay(const Surplus& surplus) {
    const Service* service = input_.services[surplus.service].service;
    Candidates& candidates = candidates_[surplus.service];
    if (!candidates.pin.empty()) {
      const bool listed = !plan_.stays.empty() && plan_.stays.back().service == service;
      if (!listed) plan_.stays.push_back({service, nullptr, candidates.pin});
    } else if (surplus.obstacle.empty()) {
      const auto pinned = candidates.pinned.find(surplus.node);
      if (pinned != candidates.pinned.end()) plan_.stays.push_back(pinned->second);
    } else if (const auto& tasks = candidates.movable[surplus.node]; !tasks.empty()) {
      const std::string node = store_.node_name(input_.nodes[surplus.better_node]->id);
      plan_.stays.push_back(
          {service, tasks.back(), "node " + node + " cannot run it (" + surplus.obstacle + ")"});
    }
  }

  const Store& store_;
  Scheduler scheduler_;
  BalanceInput input_;
  std::map<NodeId, size_t> index_of_;
  std::vector<Candidates> candidates_;  // in the order of input_.services
  RebalancePlan plan_;
};

}  // namespace

Result<RebalancePlan> plan_rebalance(const Store& store, std::span<const std::string> services,
                                     const SummarizeContainer& summarize) {
  std::set<const Service*> named;
  for (const std::string& name : services) {
    const Service* service = SHOAL_TRY(store.find_service(name));
    if (service->spec.mode != ServiceMode::kReplicated) {
      return invalid_argument("cannot rebalance service \"" + service->spec.name +
                              "\", because it is " + (service->is_job() ? "a job" : "global") +
                              ": name only replicated services");
    }
    named.insert(service);
  }
  RebalancePlanner planner(store, named.empty());
  for (const Service* service : store.services()) {
    if (named.empty() ? service->spec.mode == ServiceMode::kReplicated : named.contains(service)) {
      planner.add_balanced(*service, service_pin(store, *service, summarize));
    } else {
      planner.add_other(*service);
    }
  }
  return std::move(planner).finish();
}

}  // namespace shoal::manager::control
