// After any history, the scheduler chooses the node that a scan of all nodes finds.
#include <gtest/gtest.h>

#include <tuple>

#include "manager/scheduler/scheduler.h"
#include "manager/store/store_fixture.h"
#include "model/node_conditions.h"
#include "tests/property/seeds.h"

namespace shoal::manager {
namespace {

class ScannedCluster {
 public:
  explicit ScannedCluster(uint64_t seed) : rng_(seed) {
    for (size_t i = 0, count = 2 + rng_.below(40); i < count; ++i) {
      hosts_.push_back({test_node("h" + std::to_string(i) + "x")});
      change_node(hosts_.back());
    }
    for (const char* name : {"a", "b", "c"}) services_.push_back({id_of<ServiceId>(name)});
  }

  void step() {
    now_ = now_ + std::chrono::seconds(rng_.below(10));
    Host& host = hosts_[rng_.below(hosts_.size())];
    Service& service = services_[rng_.below(services_.size())];
    const uint64_t kind = rng_.below(100);
    if (kind < 10) return change_node(host);
    if (kind < 13) return change_placement(service.spec.task.placement);
    if (kind < 18) {
      for (size_t i = 0; i < Scheduler::kMostFailures; ++i) {
        scheduler_.note_failure(host.node.id, service.id, now_);
      }
      host.failing_until[service.id] = now_ + Scheduler::kFailuresWithin;
    } else if (kind >= 60) {
      place(service, kind < 80 ? Scheduler::Avoided{host.node.id} : Scheduler::Avoided());
    } else if (host.tasks[service.id] != 0) {
      scheduler_.remove_task(host.node.id, service, service.spec.task);
      --host.tasks[service.id];
    }
  }

 private:
  struct Host {
    Node node;
    std::map<ServiceId, size_t> tasks;
    std::map<ServiceId, WallTime> failing_until;
  };

  void change_node(Host& host) {
    if (rng_.below(10) == 0) {
      scheduler_.remove_node(host.node.id);
      host = {host.node};
    }
    host.node.status = {rng_.below(8) == 0 ? NodeState::kDown : NodeState::kReady};
    if (rng_.below(8) == 0) host.node.status.conditions = only_condition(NodeCondition::kNoRuntime);
    host.node.spec.labels["zone"] = std::to_string(rng_.below(3));
    scheduler_.set_node(host.node, {});
  }
  void change_placement(Placement& placement) {
    placement.constraints.assign(rng_.below(2), "node.labels.zone!=0");
    placement.spread.assign(rng_.below(2), "node.labels.zone");
    placement.most_per_node = static_cast<uint32_t>(rng_.below(3));
  }

  Host* scan(const Service& service, const Scheduler::Avoided& avoided) {
    const auto zone_of = [&](const Host& host) {
      return service.spec.task.placement.spread.empty() ? "" : host.node.spec.labels.at("zone");
    };
    std::map<std::string, size_t> in_zone;
    for (Host& host : hosts_) in_zone[zone_of(host)] += host.tasks[service.id];
    const auto order = [&](Host& host) {
      size_t all = 0;
      for (const auto& [id, count] : host.tasks) all += count;
      return std::tuple(is_impaired(host.node) || host.failing_until[service.id] >= now_,
                        std::ranges::count(avoided, host.node.id), in_zone[zone_of(host)],
                        zone_of(host), host.tasks[service.id], all, host.node.id);
    };
    Host* best = nullptr;
    for (Host& host : hosts_) {
      if (!scheduler_.obstacle_on(host.node.id, service, service.spec.task).empty()) continue;
      if (best == nullptr || order(host) < order(*best)) best = &host;
    }
    return best;
  }

  void place(const Service& service, const Scheduler::Avoided& avoided) {
    Host* expected = scan(service, avoided);
    ASSERT_EQ(scheduler_.has_room(service, service.spec.task, now_), expected != nullptr);
    const auto placed = scheduler_.place(service, service.spec.task, 1, now_, {&avoided, 1});
    if (expected != nullptr) {
      ASSERT_EQ(placed.nodes, std::vector{expected->node.id});
      ++expected->tasks[service.id];
      return;
    }
    Scheduler unranked = scheduler_;
    unranked.drop_ranking(service.id);
    ASSERT_EQ(placed.refusal, unranked.place(service, service.spec.task, 1, now_).refusal);
    ASSERT_TRUE(placed.nodes.empty());
  }

  SeededRng rng_;
  Scheduler scheduler_;
  std::vector<Host> hosts_;
  std::vector<Service> services_;
  WallTime now_{1'700'000'000'000'000'000};
};

TEST(SchedulerRanking, ChoosesWhatAScanOfAllNodesFinds) {
  const Seeds range = seeds(100);
  for (uint64_t seed = range.first; seed < range.last && !HasFailure(); ++seed) {
    SCOPED_TRACE("replay with SHOAL_SEED=" + std::to_string(seed));
    ScannedCluster cluster(seed);
    for (int i = 0; i < 500 && !HasFailure(); ++i) cluster.step();
  }
}

}  // namespace
}  // namespace shoal::manager
