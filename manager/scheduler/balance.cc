#include "manager/scheduler/balance.h"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "manager/scheduler/balance_state.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

constexpr size_t kNoIndex = BalanceState::kNone;
// Bounds the cycle canceling, in pairs of a service and a node, because the leader does nothing
// else meanwhile. A plan that is cut short is valid, but another plan may improve it.
constexpr size_t kMaxBalanceSteps = 20'000'000;

struct Destination {
  size_t node = kNoIndex;
  BalanceCost cost;
};

// Returns the cheapest of the nodes that `accept` allows, if moving a task there gains anything.
template <typename Accept>
std::optional<Destination> best_destination(const BalanceState& state, size_t service, size_t from,
                                            Accept accept) {
  Destination best;
  for (size_t to = 0; to < state.node_count(); ++to) {
    if (to == from) continue;
    const BalanceCost cost = state.move_cost(service, from, to);
    if (cost < best.cost && accept(to, cost)) best = {to, cost};
  }
  if (best.node == kNoIndex) return std::nullopt;
  return best;
}

void spread_greedily(BalanceState& state, size_t service) {
  const auto accept = [&](size_t to, const BalanceCost& cost) {
    return BalanceState::spreads_better(cost) && state.can_put(service, to);
  };
  while (true) {
    size_t from = kNoIndex;
    BalanceCost least;
    for (size_t node = 0; node < state.node_count(); ++node) {
      if (!state.can_take(service, node)) continue;
      const BalanceCost cost = state.total_cost(service, node, -1);
      if (from == kNoIndex || cost < least) std::tie(from, least) = std::pair(node, cost);
    }
    const auto to =
        from == kNoIndex ? std::nullopt : best_destination(state, service, from, accept);
    if (!to) return;
    state.change(service, from, -1);
    state.change(service, to->node, 1);
  }
}

// Takes tasks from the busiest node. Each service is tried once for each node.
void unload_greedily(BalanceState& state) {
  std::vector<size_t> next_service(state.node_count(), 0);
  while (true) {
    size_t from = kNoIndex;
    for (size_t node = 0; node < state.node_count(); ++node) {
      if (next_service[node] == state.service_count()) continue;
      if (from == kNoIndex || state.load(node) > state.load(from)) from = node;
    }
    if (from == kNoIndex) return;
    std::optional<Destination> to;
    while (!to && next_service[from] < state.service_count()) {
      const size_t service = next_service[from]++;
      if (!state.can_take(service, from)) continue;
      to = best_destination(state, service, from, [&](size_t node, const BalanceCost&) {
        return state.can_put(service, node);
      });
      if (!to) continue;
      state.change(service, from, -1);
      state.change(service, to->node, 1);
    }
  }
}

// Searches the residual graph with Bellman-Ford. Its vertices are the nodes, the groups, and one
// vertex that stands for the nodes' loads. A task travels from its node up and down the groups of
// its service to another node. There it either raises the load, or another task leaves instead.
class CycleSearch {
 public:
  explicit CycleSearch(BalanceState& state)
      : state_(state),
        loads_(state.node_count()),
        distances_(vertex_of(state.groups().size())),
        parents_(distances_.size(), kNoIndex) {}

  // Carries out the moves of one cycle with a negative cost. Returns false if there is none.
  bool cancel_one(size_t& steps) {
    while (steps < kMaxBalanceSteps && relax_all()) {
      steps += state_.service_count() * state_.node_count() + 1;
      const size_t start = find_cycle();
      if (start == kNoIndex) continue;
      size_t to = start;
      do {
        follow(parents_[to], to);
        to = parents_[to];
      } while (to != start);
      return true;
    }
    return false;
  }

 private:
  size_t vertex_of(size_t group) const { return loads_ + 1 + group; }

  bool shortens(size_t from, size_t to, const BalanceCost& cost) const {
    return distances_[from] + cost < distances_[to];
  }
  void relax(size_t from, size_t to, const BalanceCost& cost) {
    if (!shortens(from, to, cost)) return;
    distances_[to] = distances_[from] + cost;
    parents_[to] = from;
    changed_ = true;
  }

  bool relax_all() {
    changed_ = false;
    for (size_t node = 0; node < loads_; ++node) relax(loads_, node, state_.load_cost(node, -1));
    for (size_t service = 0; service < state_.service_count(); ++service) {
      for (size_t node = 0; node < loads_; ++node) {
        if (!state_.can_take(service, node)) continue;
        relax(node, vertex_of(state_.group_of(service, node)), state_.node_cost(service, node, -1));
      }
    }
    relax_groups();
    for (size_t service = 0; service < state_.service_count(); ++service) {
      for (size_t node = 0; node < loads_; ++node) {
        const size_t group = vertex_of(state_.group_of(service, node));
        const BalanceCost cost = state_.node_cost(service, node, 1);
        if (shortens(group, node, cost) && state_.can_put(service, node)) relax(group, node, cost);
      }
    }
    for (size_t node = 0; node < loads_; ++node) relax(node, loads_, state_.load_cost(node, 1));
    return changed_;
  }

  // A parent comes before its children.
  void relax_groups() {
    const std::vector<BalanceState::Group>& groups = state_.groups();
    for (size_t i = groups.size(); i-- > 0;) {
      if (groups[i].depth == 0) continue;
      relax(vertex_of(i), vertex_of(groups[i].parent), state_.group_cost(i, -1));
    }
    for (size_t i = 0; i < groups.size(); ++i) {
      if (groups[i].depth == 0) continue;
      relax(vertex_of(groups[i].parent), vertex_of(i), state_.group_cost(i, 1));
    }
  }

  // Returns a vertex on a cycle of parents. Every such cycle has a negative cost.
  size_t find_cycle() const {
    std::vector<size_t> visited_from(parents_.size(), kNoIndex);
    for (size_t start = 0; start < parents_.size(); ++start) {
      size_t at = start;
      for (; at != kNoIndex && visited_from[at] == kNoIndex; at = parents_[at]) {
        visited_from[at] = start;
      }
      if (at != kNoIndex && visited_from[at] == start) return at;
    }
    return kNoIndex;
  }

  void follow(size_t from, size_t to) {
    const auto service_of = [this](size_t vertex) {
      return state_.groups()[vertex - vertex_of(0)].service;
    };
    if (from < loads_ && to > loads_) state_.change(service_of(to), from, -1);
    if (from > loads_ && to < loads_) state_.change(service_of(from), to, 1);
  }

  BalanceState& state_;
  const size_t loads_;  // the vertex after the nodes
  std::vector<BalanceCost> distances_;
  std::vector<size_t> parents_;
  bool changed_ = false;
};

std::optional<Surplus> find_surplus(BalanceState& state, const BalanceInput& input, size_t service,
                                    size_t node) {
  if (state.tasks(service, node) == 0) return std::nullopt;
  const auto is_better = [&](size_t to, const BalanceCost& cost) {
    return state.is_worth_a_move(cost) && takes_part_in_balance(*input.nodes[to]);
  };
  const auto to = best_destination(state, service, node, is_better);
  if (!to) return std::nullopt;
  if (!state.can_take(service, node)) return Surplus{service, node, to->node, ""};
  std::string obstacle = state.obstacle(service, to->node);
  if (obstacle.empty()) return std::nullopt;  // The search was cut short.
  return Surplus{service, node, to->node, std::move(obstacle)};
}

Balance solve_balance(const BalanceInput& input, const Scheduler& scheduler, bool reuse_room) {
  BalanceState state(input, scheduler, reuse_room);
  for (size_t service = 0; service < state.service_count(); ++service) {
    spread_greedily(state, service);
  }
  if (input.even_load) unload_greedily(state);
  for (size_t steps = 0; CycleSearch(state).cancel_one(steps);) {
  }
  Balance out;
  for (size_t service = 0; service < state.service_count(); ++service) {
    PerNode& tasks = out.tasks.emplace_back();
    for (size_t node = 0; node < state.node_count(); ++node) {
      tasks.push_back(state.tasks(service, node));
      if (auto surplus = find_surplus(state, input, service, node)) {
        out.surpluses.push_back(*std::move(surplus));
      }
    }
  }
  return out;
}

// Returns the nodes whose new tasks fit only after other tasks have left.
std::set<size_t> crowded_nodes(const BalanceInput& input, Scheduler scheduler,
                               const Balance& balance) {
  std::set<size_t> crowded;
  for (size_t i = 0; i < input.services.size(); ++i) {
    const Service& service = *input.services[i].service;
    for (size_t node = 0; node < input.nodes.size(); ++node) {
      const NodeId& id = input.nodes[node]->id;
      for (uint32_t n = input.services[i].tasks[node]; n < balance.tasks[i][node]; ++n) {
        if (!scheduler.obstacle_on(id, service, service.spec.task).empty()) crowded.insert(node);
        scheduler.add_task(id, service, service.spec.task);
      }
    }
  }
  return crowded;
}

// Returns true if moves could wait for each other's room in a circle.
bool can_deadlock(const BalanceInput& input, const Scheduler& scheduler, const Balance& balance) {
  std::set<size_t> waiting = crowded_nodes(input, scheduler, balance);
  const auto can_empty = [&](size_t from) {
    for (size_t i = 0; i < input.services.size(); ++i) {
      const PerNode& before = input.services[i].tasks;
      const auto gains = [&](size_t to) { return balance.tasks[i][to] > before[to]; };
      if (balance.tasks[i][from] < before[from] && std::ranges::any_of(waiting, gains))
        return false;
    }
    return true;
  };
  while (!waiting.empty()) {
    const auto free = std::ranges::find_if(waiting, can_empty);
    if (free == waiting.end()) return true;
    waiting.erase(free);
  }
  return false;
}

}  // namespace

bool takes_part_in_balance(const Node& node) {
  return node.status.state == NodeState::kReady &&
         node.spec.availability == Availability::kActive && !is_shutting_down(node) &&
         !is_impaired(node);
}

Balance plan_balance(const BalanceInput& input, const Scheduler& scheduler) {
  Balance balance = solve_balance(input, scheduler, true);
  if (!can_deadlock(input, scheduler, balance)) return balance;
  return solve_balance(input, scheduler, false);
}

}  // namespace shoal::manager
