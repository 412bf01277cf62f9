#include "manager/scheduler/balance.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <map>
#include <numeric>
#include <optional>
#include <random>

namespace shoal::manager {
namespace {

// A few nodes and services, with the tasks as numbers.
class BalanceCase {
 public:
  Node& add_node(Labels labels = {}, int64_t memory = 0) {
    Node& node = nodes_.emplace_back();
    node.id = NodeId("node" + std::to_string(nodes_.size()));
    node.spec.labels = std::move(labels);
    node.status.state = NodeState::kReady;
    node.description.memory = memory;
    input.nodes.push_back(&node);
    input.other_tasks.push_back(0);
    return node;
  }
  void add_nodes(size_t count) {
    while (nodes_.size() < count) add_node();
  }
  ServiceSpec& add_service(const PerNode& tasks, PerNode pinned = {}) {
    Service& service = services_.emplace_back();
    service.id = ServiceId("service" + std::to_string(services_.size()));
    pinned.resize(tasks.size());
    input.services.push_back({&service, tasks, std::move(pinned)});
    return service.spec;
  }

  Balance plan() const { return plan_balance(input, scheduler()); }
  Scheduler scheduler() const {
    Scheduler scheduler;
    for (const Node& node : nodes_) scheduler.set_node(node, {0, node.description.memory});
    for (const BalancedService& each : input.services) {
      for (size_t node = 0; node < nodes_.size(); ++node) {
        for (uint32_t i = 0; i < each.tasks[node]; ++i) {
          scheduler.add_task(nodes_[node].id, *each.service, each.service->spec.task);
        }
      }
    }
    return scheduler;
  }
  std::vector<PerNode> tasks() const {
    std::vector<PerNode> out;
    out.reserve(input.services.size());
    for (const BalancedService& each : input.services) out.push_back(each.tasks);
    return out;
  }
  void carry_out(const Balance& balance) {
    for (size_t i = 0; i < balance.tasks.size(); ++i) input.services[i].tasks = balance.tasks[i];
  }

  BalanceInput input{{}, {}, {}, true};

 private:
  std::deque<Node> nodes_;
  std::deque<Service> services_;
};

// The oracle shares no code with the planner.
bool is_allowed_count(const BalanceInput& input, size_t service, size_t index, uint32_t count) {
  const BalancedService& given = input.services[service];
  if (count <= given.tasks[index]) return count >= given.pinned[index];
  const Node& node = *input.nodes[index];
  const ServiceSpec& spec = given.service->spec;
  const Placement& placement = spec.task.placement;
  return node.spec.availability == Availability::kActive &&
         (placement.most_per_node == 0 || count <= placement.most_per_node) &&
         (spec.ports.empty() || count == 1) &&
         (placement.constraints.empty() || node.spec.labels.at("zone") != "0");
}

using BalanceScore = std::array<int64_t, 5>;

BalanceScore score_of(const BalanceInput& input, const std::vector<PerNode>& tasks) {
  BalanceScore score{};
  int64_t& load = score[input.even_load ? 3 : 4];
  int64_t& moves = score[input.even_load ? 4 : 3];
  PerNode totals = input.other_tasks;
  for (size_t i = 0; i < tasks.size(); ++i) {
    const BalancedService& given = input.services[i];
    const size_t depth = given.service->spec.task.placement.spread.size();
    std::array<std::array<int64_t, 4>, 2> groups{};
    for (size_t node = 0; node < totals.size(); ++node) {
      const int64_t count = tasks[i][node];
      const Labels& labels = input.nodes[node]->spec.labels;
      const size_t zone = labels.at("zone") == "0" ? 0 : 2;
      if (depth > 0) groups[0][zone] += count;
      if (depth > 1) groups[1][zone + (labels.at("rack") == "0" ? 0 : 1)] += count;
      score[2] += count * count;
      totals[node] += tasks[i][node];
      moves += std::max<int64_t>(0, count - given.tasks[node]);
    }
    for (size_t level = 0; level < groups.size(); ++level) {
      for (const int64_t count : groups[level]) score[level] += count * count;
    }
  }
  for (const int64_t total : totals) load += total * total;
  return score;
}

uint32_t sum_of(const PerNode& tasks) { return std::accumulate(tasks.begin(), tasks.end(), 0U); }

BalanceScore best_score(const BalanceInput& input) {
  const size_t nodes = input.nodes.size();
  std::vector<PerNode> tasks(input.services.size(), PerNode(nodes));
  std::optional<BalanceScore> best;
  const std::function<void(size_t, size_t, uint32_t)> fill = [&](size_t service, size_t node,
                                                                 uint32_t left) {
    if (node < nodes) {
      for (uint32_t count = node + 1 == nodes ? left : 0; count <= left; ++count) {
        tasks[service][node] = count;
        if (is_allowed_count(input, service, node, count)) fill(service, node + 1, left - count);
      }
    } else if (service + 1 < tasks.size()) {
      fill(service + 1, 0, sum_of(input.services[service + 1].tasks));
    } else if (const BalanceScore score = score_of(input, tasks); !best || score < *best) {
      best = score;
    }
  };
  fill(0, 0, sum_of(input.services[0].tasks));
  return best.value();
}

// With `compete`, the services reserve the nodes' memory and share one host port.
void fill_at_random(BalanceCase& test, uint32_t seed, bool compete) {
  std::mt19937 random(seed);
  const auto below = [&random](size_t limit) { return static_cast<uint32_t>(random() % limit); };
  const size_t nodes = 2 + below(3);
  std::vector<int64_t> room;
  for (size_t i = 0; i < nodes; ++i) {
    room.push_back(compete ? 3 + below(6) : 0);
    const Labels labels{{"zone", std::to_string(below(2))}, {"rack", std::to_string(below(2))}};
    Node& node = test.add_node(labels, room.back());
    if (below(8) == 0) node.spec.availability = Availability::kPause;
    test.input.other_tasks[i] = below(3);
  }
  test.input.even_load = below(4) != 0;
  std::vector<bool> port_taken(nodes);
  for (size_t i = 1 + below(compete ? 6 : 3); i > 0; --i) {
    ServiceSpec& spec = test.add_service(PerNode(nodes));
    Placement& placement = spec.task.placement;
    placement.spread = {"node.labels.zone", "node.labels.rack"};
    placement.spread.resize(below(3));
    if (below(4) == 0) placement.constraints = {"node.labels.zone!=0"};
    if (below(4) == 0) placement.most_per_node = 2;
    const auto port = static_cast<uint16_t>(compete ? 80 : 80 + i);
    if (below(5) == 0) spec.ports = {{80, port, Protocol::kTcp, PublishMode::kHost, {}, false}};
    if (compete) spec.task.reserved.memory = below(4);
    if (!compete) port_taken.assign(nodes, false);
    BalancedService& service = test.input.services.back();
    for (size_t task = 1 + below(4); task > 0; --task) {
      const size_t node = std::min(below(nodes), below(nodes));
      const bool paused = test.input.nodes[node]->spec.availability == Availability::kPause;
      const bool allowed = is_allowed_count(test.input, test.input.services.size() - 1, node,
                                            service.tasks[node] + 1);
      if (!allowed || room[node] < spec.task.reserved.memory) continue;
      if (!spec.ports.empty() && port_taken[node]) continue;
      if (!spec.ports.empty()) port_taken[node] = true;
      room[node] -= spec.task.reserved.memory;
      ++service.tasks[node];
      if (paused || below(8) == 0) ++service.pinned[node];
    }
  }
}

void expect_valid(const BalanceInput& input, const Balance& balance) {
  for (size_t node = 0; node < input.nodes.size(); ++node) {
    int64_t reserved = 0;
    std::map<uint16_t, uint32_t> ports;
    for (size_t i = 0; i < input.services.size(); ++i) {
      const ServiceSpec& spec = input.services[i].service->spec;
      const uint32_t count = balance.tasks[i][node];
      EXPECT_TRUE(is_allowed_count(input, i, node, count));
      EXPECT_EQ(sum_of(balance.tasks[i]), sum_of(input.services[i].tasks));
      reserved += count * spec.task.reserved.memory;
      for (const ServicePort& port : spec.ports) EXPECT_LE(ports[port.published] += count, 1U);
    }
    EXPECT_LE(reserved, input.nodes[node]->description.memory);
  }
}

// Makes the plan's moves in a random order, each as soon as its node has room. Returns false if
// moves remain that all wait for room.
bool can_be_carried_out(const BalanceCase& test, const Balance& balance, uint32_t seed) {
  struct Move {
    const Service* service;
    NodeId from;
    NodeId to;
  };
  std::mt19937 random(seed);
  std::vector<Move> moves;
  for (size_t i = 0; i < balance.tasks.size(); ++i) {
    const BalancedService& given = test.input.services[i];
    std::vector<NodeId> from;
    std::vector<NodeId> to;
    for (size_t node = 0; node < given.tasks.size(); ++node) {
      const auto [less, more] = std::minmax(given.tasks[node], balance.tasks[i][node]);
      std::vector<NodeId>& side = more == given.tasks[node] ? from : to;
      side.insert(side.end(), more - less, test.input.nodes[node]->id);
    }
    std::ranges::shuffle(to, random);
    for (size_t n = 0; n < to.size(); ++n) moves.push_back({given.service, from.at(n), to[n]});
  }
  std::ranges::shuffle(moves, random);
  Scheduler scheduler = test.scheduler();
  while (!moves.empty()) {
    const auto next = std::ranges::find_if(moves, [&](const Move& move) {
      return scheduler.obstacle_on(move.to, *move.service, move.service->spec.task).empty();
    });
    if (next == moves.end()) return false;
    scheduler.add_task(next->to, *next->service, next->service->spec.task);
    scheduler.remove_task(next->from, *next->service, next->service->spec.task);
    moves.erase(next);
  }
  return true;
}

TEST(BalanceTest, IsAsEvenAsPossibleWithTheFewestMoves) {
  size_t moved = 0;
  for (uint32_t seed = 0; seed < 500 && !HasFailure(); ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    BalanceCase test;
    fill_at_random(test, seed, false);
    const Balance balance = test.plan();
    expect_valid(test.input, balance);
    EXPECT_EQ(score_of(test.input, balance.tasks), best_score(test.input));
    if (balance.tasks != test.tasks()) ++moved;
    test.carry_out(balance);
    EXPECT_EQ(test.plan().tasks, balance.tasks);
  }
  EXPECT_GT(moved, 250U);
}

TEST(BalanceTest, RespectsSharedRoomAndMovesOnlyForAGain) {
  size_t second_runs = 0;
  for (uint32_t seed = 0; seed < 2000 && !HasFailure(); ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    BalanceCase test;
    fill_at_random(test, seed, true);
    for (size_t run = 0; !HasFailure(); ++run) {
      const Balance balance = test.plan();
      if (balance.tasks == test.tasks()) break;
      expect_valid(test.input, balance);
      EXPECT_TRUE(can_be_carried_out(test, balance, seed));
      EXPECT_LT(score_of(test.input, balance.tasks), score_of(test.input, test.tasks()));
      if (run > 0) ++second_runs;
      test.carry_out(balance);
    }
  }
  // A second run gains only after a plan that had to avoid a deadlock.
  EXPECT_LT(second_runs, 20U);
}

TEST(BalanceTest, FillsAnEmptyNodeWithSingleReplicasOnlyForAnEvenLoad) {
  BalanceCase test;
  test.add_nodes(3);
  for (int i = 0; i < 4; ++i) test.add_service({1, 0, 0});
  for (int i = 0; i < 2; ++i) test.add_service({0, 1, 0});
  const std::vector<PerNode> expected = {{0, 0, 1}, {0, 0, 1}, {1, 0, 0},
                                         {1, 0, 0}, {0, 1, 0}, {0, 1, 0}};
  EXPECT_EQ(test.plan().tasks, expected);
  test.input.even_load = false;
  EXPECT_EQ(test.plan().tasks, test.tasks());
}

TEST(BalanceTest, UsesTheRoomThatAnotherMoveFrees) {
  BalanceCase test;
  test.add_node({{"zone", "a"}}, 4);
  test.add_node({{"zone", "a"}}, 2);
  test.add_node({{"zone", "b"}}, 4);
  ServiceSpec& first = test.add_service({2, 0, 0});
  first.task.reserved.memory = 1;
  first.task.placement.constraints = {"node.labels.zone==a"};
  test.add_service({1, 2, 0}).task.reserved.memory = 1;
  EXPECT_EQ(test.plan().tasks, (std::vector<PerNode>{{1, 1, 0}, {1, 1, 1}}));
}

TEST(BalanceTest, NamesWhatKeepsATaskOnItsNode) {
  BalanceCase test;
  test.add_node({}, 4 << 20);
  test.add_node({}, 1 << 20);
  test.add_service({2, 0}).task.reserved.memory = 2 << 20;
  test.add_service({2, 0}, {2, 0});
  const Balance balance = test.plan();
  EXPECT_EQ(balance.tasks, test.tasks());
  ASSERT_EQ(balance.surpluses.size(), 2U);
  EXPECT_EQ(balance.surpluses[0].obstacle, "less than 2 MiB of memory left to reserve");
  EXPECT_EQ(balance.surpluses[0].better_node, 1U);
  EXPECT_EQ(balance.surpluses[1].service, 1U);
  EXPECT_EQ(balance.surpluses[1].obstacle, "");
}

TEST(BalanceTest, FinishesALargeClusterInOneRun) {
  constexpr size_t kNodes = 50;
  BalanceCase test;
  test.add_nodes(kNodes);
  std::mt19937 random(1);
  for (int i = 0; i < 300; ++i) {
    PerNode tasks(kNodes);
    for (int task = i % 10 == 0 ? 60 : 1 + i % 3; task > 0; --task) ++tasks[random() % 40];
    test.add_service(tasks);
  }
  test.carry_out(test.plan());
  PerNode totals(kNodes);
  for (const PerNode& tasks : test.tasks()) {
    EXPECT_LE(std::ranges::max(tasks) - std::ranges::min(tasks), 1U);
    for (size_t node = 0; node < kNodes; ++node) totals[node] += tasks[node];
  }
  EXPECT_LE(std::ranges::max(totals) - std::ranges::min(totals), 1U);
  EXPECT_EQ(test.plan().tasks, test.tasks());
}

}  // namespace
}  // namespace shoal::manager
