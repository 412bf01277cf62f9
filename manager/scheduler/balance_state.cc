#include "manager/scheduler/balance_state.h"

#include <algorithm>
#include <map>
#include <utility>

#include "model/placement/constraint.h"

namespace shoal::manager {
namespace {

constexpr size_t kNodeGoal = BalanceCost::kSpreadLevels;

// Returns (count + step)² - count², as a cost for one goal.
BalanceCost square_cost(size_t goal, uint32_t count, int step) {
  BalanceCost cost;
  cost.goals[goal] = 2 * int64_t{count} * step + 1;
  return cost;
}

}  // namespace

BalanceState::BalanceState(const BalanceInput& input, Scheduler scheduler, bool reuse_room)
    : input_(input),
      scheduler_(std::move(scheduler)),
      reuse_room_(reuse_room),
      load_goal_(kNodeGoal + (input.even_load ? 1 : 2)),
      moves_goal_(kNodeGoal + (input.even_load ? 2 : 1)),
      loads_(input.other_tasks),
      generations_(input.nodes.size(), 1),
      cells_(input.services.size() * input.nodes.size()) {
  for (size_t service = 0; service < service_count(); ++service) add_service(service);
}

void BalanceState::add_service(size_t service) {
  const BalancedService& given = input_.services[service];
  std::vector<NodeLabel> labels;
  for (const std::string& text : given.service->spec.task.placement.spread) {
    if (auto label = spread_label(text)) labels.push_back(*std::move(label));
  }
  const size_t root = groups_.size();
  groups_.push_back({service, kNone, 0, 0});
  std::map<std::pair<size_t, std::string>, size_t> children;
  for (size_t node = 0; node < node_count(); ++node) {
    size_t group = root;
    for (const NodeLabel& label : labels) {
      const auto [child, added] =
          children.try_emplace({group, label.group_of(*input_.nodes[node])}, groups_.size());
      if (added) groups_.push_back({service, group, groups_[group].depth + 1, 0});
      group = child->second;
      groups_[group].tasks += given.tasks[node];
    }
    cell(service, node) = {given.tasks[node], static_cast<uint32_t>(group), 0, false};
    loads_[node] += given.tasks[node];
  }
}

bool BalanceState::can_take(size_t service, size_t node) const {
  return tasks(service, node) > input_.services[service].pinned[node];
}

bool BalanceState::can_put(size_t service, size_t node) {
  Cell& own = cell(service, node);
  if (!reuse_room_ && own.tasks < input_.services[service].tasks[node]) return true;
  if (own.checked_at != generations_[node]) {
    own.checked_at = generations_[node];
    own.suitable = takes_part_in_balance(*input_.nodes[node]) && obstacle(service, node).empty();
  }
  return own.suitable;
}

std::string BalanceState::obstacle(size_t service, size_t node) const {
  const Service& given = *input_.services[service].service;
  return scheduler_.obstacle_on(input_.nodes[node]->id, given, given.spec.task);
}

BalanceCost BalanceState::group_cost(size_t group, int step) const {
  const Group& own = groups_[group];
  return square_cost(std::min(own.depth, BalanceCost::kSpreadLevels) - 1, own.tasks, step);
}

BalanceCost BalanceState::node_cost(size_t service, size_t node, int step) const {
  const uint32_t now = tasks(service, node);
  const uint32_t original = input_.services[service].tasks[node];
  BalanceCost cost = square_cost(kNodeGoal, now, step);
  // Each task above the original number is one that moves here.
  if (step > 0 ? now >= original : now > original) cost.goals[moves_goal_] = step;
  return cost;
}

BalanceCost BalanceState::load_cost(size_t node, int step) const {
  return square_cost(load_goal_, loads_[node], step);
}

BalanceCost BalanceState::total_cost(size_t service, size_t node, int step) const {
  BalanceCost cost = node_cost(service, node, step) + load_cost(node, step);
  for (size_t at = group_of(service, node); groups_[at].depth > 0; at = groups_[at].parent) {
    cost = cost + group_cost(at, step);
  }
  return cost;
}

BalanceCost BalanceState::move_cost(size_t service, size_t from, size_t to) const {
  BalanceCost cost = node_cost(service, from, -1) + load_cost(from, -1) +
                     node_cost(service, to, 1) + load_cost(to, 1);
  size_t left = group_of(service, from);
  for (size_t entered = group_of(service, to); entered != left; entered = groups_[entered].parent) {
    cost = cost + group_cost(left, -1) + group_cost(entered, 1);
    left = groups_[left].parent;
  }
  return cost;
}

bool BalanceState::spreads_better(const BalanceCost& cost) {
  BalanceCost spread;
  std::copy_n(cost.goals.begin(), kNodeGoal + 1, spread.goals.begin());
  return spread < BalanceCost();
}

bool BalanceState::is_worth_a_move(BalanceCost cost) const {
  for (size_t goal = moves_goal_; goal < cost.goals.size(); ++goal) cost.goals[goal] = 0;
  return cost < BalanceCost();
}

void BalanceState::change(size_t service, size_t node, int step) {
  const auto add_step = [step](uint32_t& count) { count = step > 0 ? count + 1 : count - 1; };
  const BalancedService& given = input_.services[service];
  Cell& own = cell(service, node);
  const bool is_newcomer = own.tasks >= given.tasks[node] + (step > 0 ? 0U : 1U);
  if (reuse_room_ || is_newcomer) {
    const NodeId& id = input_.nodes[node]->id;
    if (step > 0) {
      scheduler_.add_task(id, *given.service, given.service->spec.task);
    } else {
      scheduler_.remove_task(id, *given.service, given.service->spec.task);
    }
    ++generations_[node];
  }
  add_step(own.tasks);
  add_step(loads_[node]);
  for (size_t at = own.group; groups_[at].depth > 0; at = groups_[at].parent) {
    add_step(groups_[at].tasks);
  }
}

}  // namespace shoal::manager
