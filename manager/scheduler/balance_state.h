// BalanceState is a distribution of tasks while plan_balance() improves it. It knows what each
// single change costs. Private to this folder.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "manager/scheduler/balance.h"

namespace shoal::manager {

// One number for each goal, the most important first. Costs compare lexicographically.
struct BalanceCost {
  // Deeper spread labels share the last of these places.
  static constexpr size_t kSpreadLevels = 5;

  std::array<int64_t, kSpreadLevels + 3> goals{};

  BalanceCost operator+(const BalanceCost& other) const {
    BalanceCost sum = *this;
    for (size_t i = 0; i < goals.size(); ++i) sum.goals[i] += other.goals[i];
    return sum;
  }
  friend auto operator<=>(const BalanceCost&, const BalanceCost&) = default;
};

class BalanceState {
 public:
  static constexpr size_t kNone = std::numeric_limits<size_t>::max();

  // The nodes that agree in a service's first `depth` spread labels.
  struct Group {
    size_t service = 0;
    size_t parent = kNone;
    size_t depth = 0;
    uint32_t tasks = 0;
  };

  // Without `reuse_room`, a task that moves away leaves no room for others.
  BalanceState(const BalanceInput& input, Scheduler scheduler, bool reuse_room);

  size_t node_count() const { return loads_.size(); }
  size_t service_count() const { return input_.services.size(); }
  const std::vector<Group>& groups() const { return groups_; }
  // Returns the innermost group.
  size_t group_of(size_t service, size_t node) const { return cell(service, node).group; }
  uint32_t tasks(size_t service, size_t node) const { return cell(service, node).tasks; }
  uint32_t load(size_t node) const { return loads_[node]; }

  bool can_take(size_t service, size_t node) const;
  bool can_put(size_t service, size_t node);
  std::string obstacle(size_t service, size_t node) const;

  // These return the cost of one more task (`step` is 1) or of one fewer (-1) at one level.
  BalanceCost group_cost(size_t group, int step) const;
  BalanceCost node_cost(size_t service, size_t node, int step) const;
  BalanceCost load_cost(size_t node, int step) const;
  // Returns the sum of all levels.
  BalanceCost total_cost(size_t service, size_t node, int step) const;
  BalanceCost move_cost(size_t service, size_t from, size_t to) const;
  static bool spreads_better(const BalanceCost& cost);
  // Returns true if a goal that ranks above the number of moves gains.
  bool is_worth_a_move(BalanceCost cost) const;

  void change(size_t service, size_t node, int step);

 private:
  struct Cell {
    uint32_t tasks = 0;
    uint32_t group = 0;
    uint32_t checked_at = 0;  // `suitable` is valid while the node has this generation
    bool suitable = false;
  };

  const Cell& cell(size_t service, size_t node) const {
    return cells_[service * node_count() + node];
  }
  Cell& cell(size_t service, size_t node) { return cells_[service * node_count() + node]; }
  void add_service(size_t service);

  const BalanceInput& input_;
  Scheduler scheduler_;
  const bool reuse_room_;
  const size_t load_goal_;
  const size_t moves_goal_;
  PerNode loads_;
  PerNode generations_;
  std::vector<Cell> cells_;
  std::vector<Group> groups_;
};

}  // namespace shoal::manager
