// Random changes to a cluster with more slots than a plan sees, and with every condition of a node.
// After each change, the incremental plans must equal the complete ones. At rest, a new leader must
// find nothing to do. SHOAL_SEED=N replays one seed.
#include <gtest/gtest.h>

#include "manager/orchestrator/oracle_fixture.h"
#include "manager/store/revocable.h"
#include "manager/store/stable_addresses.h"
#include "manager/store/store_fixture.h"
#include "model/node_conditions.h"
#include "tests/property/seeds.h"

namespace shoal::manager {
namespace {

enum class Workload { kServices, kJobs, kData };

class RandomCluster {
 public:
  RandomCluster(uint64_t seed, Workload workload) : workload_(workload), rng_(seed) {
    for (int i = 0; i < 6; ++i) add_node();
    CreateNetwork small{network_, {.name = "small"}};
    small.spec.subnets = {{prefix("10.9.0.0/27")}};
    apply(small);
    orchestrator_.become_leader();
  }

  // Returns the first fault, or "".
  std::string run() {
    for (int step = 0; step < 150 && fault_.empty(); ++step) {
      const uint64_t kind = rng_.below(100);
      if (kind < 12 || store_.services().empty()) change_service();
      if (kind >= 12 && kind < 26) change_node();
      if (kind == 26) orchestrator_.become_leader();
      now_ = now_ + std::chrono::milliseconds(pick({1, 300, 1000, 4000, 20'000}));
      if (kind == 27) now_ = now_ + kOrphanedAfter;
      report_some_tasks();
      work();
      if (kind % 4 == 0 && !orchestrator_.next_deadline()) ask_a_new_leader();
    }
    return fault_;
  }

 private:
  template <typename T>
  T pick(std::initializer_list<T> choices) {
    return choices.begin()[rng_.below(choices.size())];
  }
  bool chance(uint64_t percent) { return rng_.below(100) < percent; }
  void check(const std::string& fault) {
    if (fault_.empty()) fault_ = fault;
  }
  static ContainerSummary summarize(const TaskSpec& task) {
    ContainerSummary summary;
    if (!task.container.empty()) summary.local_volumes = {task.container};
    summary.has_writable_mount = !task.container.empty();
    return summary;
  }
  Outcome apply(Operation operation) {
    Outcome outcome =
        store_.apply(store_.applied_index() + 1, {now_, rng_.next(), std::move(operation)});
    orchestrator_.applied(outcome.changes, now_);
    return outcome;
  }

  void add_node() {
    Node node = test_node("h" + std::to_string(++nodes_) + "x");
    node.description.memory = 8 << 20;
    node.spec.labels["zone"] = pick({"a", "b"});
    if (nodes_ == 1) {
      node.spec.role = Role::kManager;
      node.raft_id = 1;
    }
    apply(nodes_ == 1 ? Operation(InitCluster{test_cluster(), node}) : CreateNode{node});
    apply(UpdateNode{.id = node.id, .status = NodeStatus{NodeState::kReady, "", {}}});
  }

  void change_node() {
    const std::vector<const Node*> nodes = store_.nodes();
    const Node node = *nodes[rng_.below(nodes.size())];
    UpdateNode op{.id = node.id};
    if (chance(5)) return add_node();
    if (node.status.state == NodeState::kDown && chance(20)) {
      apply(RemoveNode{node.id});
      return;
    }
    if (node.status.state == NodeState::kDown || !node.status.message.empty()) {
      op.status = NodeStatus{NodeState::kReady, "", {}};
    } else if (node.spec.availability != Availability::kActive || chance(40)) {
      op.spec = node.spec;
      op.spec->availability = node.spec.availability != Availability::kActive
                                  ? Availability::kActive
                                  : pick({Availability::kDrain, Availability::kPause});
      if (chance(30)) op.spec->labels["zone"] = pick({"a", "b"});
    } else if (chance(25)) {
      using enum NodeCondition;
      const NodeCondition impairment = pick({kNoRuntime, kDiskStalled, kRuntimeHung, kDiskFull});
      op.status = node_status(NodeState::kReady, only_condition(impairment));
    } else {
      op.status = node_status(NodeState::kDown, pick({NodeConditions(), NodeConditions(),
                                                      only_condition(NodeCondition::kNoSession),
                                                      only_condition(NodeCondition::kHeld)}));
      if (op.status->conditions.contains(NodeCondition::kNoSession) && chance(50)) {
        op.status->conditions.try_emplace(NodeCondition::kStranded);
      }
    }
    apply(op);
  }

  void change_spec(ServiceSpec& spec) {
    TaskSpec& task = spec.task;
    const bool global = spec.mode == ServiceMode::kGlobal || spec.mode == ServiceMode::kGlobalJob;
    if (chance(60)) ++task.force;
    if (chance(30) && !global) spec.replicas = pick({2U, 9U, 16U, 30U});
    if (chance(15)) task.placement.constraints.resize(rng_.below(2), "node.labels.zone==a");
    if (chance(15) && !global) task.placement.most_per_node = pick({0U, 2U});
    if (chance(15)) task.reserved.memory = pick({0, 1, 3}) << 20;
    if (chance(8)) spec.ports.resize(rng_.below(2), {80, 8080, Protocol::kTcp, PublishMode::kHost});
    if (chance(15)) task.networks.resize(rng_.below(2), {network_});
    if (chance(4)) task.container = pick({"", "data"});
    if (chance(20)) {
      task.restart = {
          pick({RestartCondition::kAny, RestartCondition::kAny, RestartCondition::kNone}),
          std::chrono::seconds(pick({0, 5})), pick({0U, 0U, 2U}),
          std::chrono::seconds(pick({0, 0, 60}))};
    }
    for (UpdateConfig* how : {&spec.update, &spec.rollback}) {
      *how = {pick({1U, 1U, 2U, 3U, 0U}),
              std::chrono::seconds(pick({0, 0, 8})),
              std::chrono::seconds(pick({1, 30})),
              pick({FailureAction::kPause, FailureAction::kContinue, FailureAction::kRollback}),
              pick({0.0, 0.2, 0.5}),
              pick({UpdateOrder::kStopFirst, UpdateOrder::kStartFirst})};
    }
    if (spec.mode == ServiceMode::kReplicatedJob) spec.most_concurrent = pick({0U, 1U, 3U, 5U});
    if (workload_ == Workload::kData) change_data(spec);
  }

  void change_data(ServiceSpec& spec) {
    spec.task.container = pick({"data", "data", "data", "other", ""});
    if (chance(30)) spec.labels[kStableLabel] = pick({"true", "true", "false"});
    std::string released;
    for (const SlotRecord* record : store_.slot_records_of(spec.name)) {
      for (const RecordedHome& home : record->homes) {
        if (chance(15)) released += (released.empty() ? "" : ",") + home.task.str();
      }
    }
    spec.labels[kReleaseLabel] = released;
    if (released.empty()) spec.labels.erase(kReleaseLabel);
  }

  void change_service() {
    const std::string name = pick({"a", "b"});
    const Service* service = store_.service_named(name);
    if (service == nullptr) {
      ServiceSpec spec{.name = name};
      spec.mode = chance(35) ? ServiceMode::kGlobal : ServiceMode::kReplicated;
      if (spec.mode == ServiceMode::kReplicated) spec.replicas = 12;
      if (workload_ == Workload::kJobs) {
        spec.mode = spec.mode == ServiceMode::kGlobal ? ServiceMode::kGlobalJob
                                                      : ServiceMode::kReplicatedJob;
      }
      spec.task.image = "web:1";
      change_spec(spec);
      apply(CreateService{id_of<ServiceId>(name + std::to_string(++services_) + "x"), spec});
    } else if (chance(8)) {
      apply(RemoveService{service->id});
    } else {
      UpdateService op{service->id, 0, service->spec, chance(10)};
      change_spec(op.spec);
      apply(op);
    }
  }

  void report_some_tasks() {
    const uint64_t percent = pick<uint64_t>({10, 50, 100});
    for (const Node* node : store_.nodes()) {
      if (node->status.state != NodeState::kReady) continue;
      ReportTasks op{node->id, {}};
      for (const Task* task : store_.tasks_of_node(node->id)) {
        if (task->is_over() || is_revocable(*task) || !chance(percent)) continue;
        TaskStatus status{std::min(task->desired, TaskState::kShutdown), now_};
        if (chance(task->status.state < TaskState::kRunning ? 12 : 1)) {
          status.state = TaskState::kFailed;
        }
        if (workload_ == Workload::kJobs && task->status.state == TaskState::kRunning &&
            chance(60)) {
          status.state = TaskState::kComplete;
        }
        if (status.state == TaskState::kRunning) status.running_at = now_;
        if (status.state > task->status.state) op.reports.push_back({task->id, status});
      }
      keep_stable_addresses(store_, op);
      if (!op.reports.empty()) apply(op);
    }
  }

  void work() {
    for (int turns = 0; fault_.empty(); ++turns) {
      if (turns == 100) return check("the orchestrator proposes without end");
      check(compare_plans(store_, orchestrator_, now_));
      std::vector<Orchestrator::Proposal> proposals = orchestrator_.take_proposals(now_);
      if (proposals.empty()) return check(find_missed_work(store_, orchestrator_, now_));
      for (auto& [service, operation] : proposals) {
        orchestrator_.answered(service, !chance(3) && apply(operation).answer.ok(), now_);
      }
    }
  }

  // It proposes to place the tasks that lack an address, which must not succeed.
  void ask_a_new_leader() {
    const auto placed = [this] {
      size_t count = 0;
      for (const Node* node : store_.nodes()) {
        for (const Task* task : store_.tasks_of_node(node->id)) count += is_pending(*task) ? 0 : 1;
      }
      return count;
    };
    const size_t before = placed();
    orchestrator_.become_leader();
    work();
    if (placed() != before) check("a new leader finds work in a cluster at rest");
  }

  const NetworkId network_ = id_of<NetworkId>("small");
  const Workload workload_;
  SeededRng rng_;
  Store store_;
  WallTime now_{1'700'000'000'000'000'000};
  Orchestrator orchestrator_{store_, rng_, summarize};
  size_t nodes_ = 0;
  size_t services_ = 0;
  std::string fault_;
};

void expect_equal_plans(Workload workload, const Seeds& range) {
  for (uint64_t seed = range.first; seed < range.last; ++seed) {
    EXPECT_EQ(RandomCluster(seed, workload).run(), "") << "replay with SHOAL_SEED=" << seed;
  }
}

TEST(IncrementalPlans, EqualCompletePlans) { expect_equal_plans(Workload::kServices, seeds(100)); }

TEST(IncrementalPlans, OfJobsEqualCompletePlans) { expect_equal_plans(Workload::kJobs, seeds(50)); }

TEST(IncrementalPlans, OfSlotsWithDataEqualCompletePlans) {
  expect_equal_plans(Workload::kData, seeds(50));
}

}  // namespace
}  // namespace shoal::manager
