// One change costs the leader at most twice as much with ten times the nodes, services or tasks.
// The count covers the orchestrator and Store::apply().
#include <functional>
#include <memory>

#include "manager/orchestrator/orchestrator.h"
#include "manager/store/stable_addresses.h"
#include "manager/store/store_fixture.h"
#include "tests/fakes/counted_work.h"

namespace shoal::manager {
namespace {

struct ClusterSize {
  size_t nodes = 100;
  size_t services = 100;  // beside "web", with one task each
  uint32_t replicas = 100;
};

// A cluster whose nodes carry out at once what they are told, unless `obeys` is false.
class CountedCluster {
 public:
  CountedCluster(const ClusterSize& size, ServiceSpec spec) : web_(std::move(spec)) {
    for (size_t i = 0; i < size.nodes; ++i) add_node(i);
    CreateNetwork ingress{id_of<NetworkId>("ingress"), {.name = "ingress", .ingress = true}};
    ingress.spec.subnets = {{prefix("10.1.0.0/16")}};
    apply(ingress);
    orchestrator_.become_leader();
    for (size_t i = 0; i < size.services; ++i) {
      ServiceSpec other{.name = "s" + std::to_string(i) + "x"};
      other.task.image = "other:1";
      apply(CreateService{id_of<ServiceId>(other.name), other});
    }
    settle();
    if (web_.mode != ServiceMode::kGlobal) web_.replicas = size.replicas;
  }

  void create() {
    apply(CreateService{id_, web_});
    settle();
    now_ = now_ + std::chrono::minutes(1);
  }
  void start_all() {
    obeys = true;
    for (const Task* task : store_.tasks_of(id_)) changed_.push_back(task->id);
    settle();
    now_ = now_ + std::chrono::minutes(1);
  }
  void release() {
    web_.task.image += "+";
    apply(UpdateService{id_, 0, web_, false});
    settle();
  }
  // Lets time pass until the orchestrator has made another task run.
  void await_task() {
    for (const size_t before = started_; started_ == before; settle()) {
      ASSERT_TRUE(orchestrator_.next_deadline().has_value());
      now_ = std::max(now_, *orchestrator_.next_deadline());
    }
  }
  void report(const Task& task, TaskState state) {
    TaskStatus status{state, now_};
    if (state == TaskState::kRunning) status.running_at = now_;
    started_ += state == TaskState::kRunning ? 1 : 0;
    ReportTasks op{task.node_id, {{task.id, status}}};
    keep_stable_addresses(store_, op);
    apply(op);
  }
  void set_availability(const NodeId& node, Availability availability) {
    UpdateNode op{.id = node, .spec = store_.node(node)->spec};
    op.spec->availability = availability;
    apply(op);
  }
  void settle() {
    while (propose() || obey()) {
    }
  }
  Task some_task(const std::string& service = "web") const {
    const std::vector<const Task*> tasks = store_.tasks_of(id_of<ServiceId>(service));
    return **std::ranges::find(
        tasks, false, [](const Task* task) { return is_pending(*task) || task->is_over(); });
  }
  const Service& service() const { return *store_.service(id_); }
  size_t started() const { return started_; }

  bool obeys = true;

 private:
  static ContainerSummary summarize(const TaskSpec& task) {
    ContainerSummary summary;
    if (!task.container.empty()) summary.local_volumes = {task.container};
    return summary;
  }
  void add_node(size_t number) {
    Node node = test_node("h" + std::to_string(number) + "x");
    node.spec.labels["zone"] = std::to_string(number % 4);
    if (number == 0) {
      node.spec.role = Role::kManager;
      node.raft_id = 1;
    }
    apply(number == 0 ? Operation(InitCluster{test_cluster(), node}) : CreateNode{node});
    apply(UpdateNode{.id = node.id, .status = NodeStatus{NodeState::kReady, "", {}}});
  }
  void apply(Operation operation) {
    const Outcome outcome =
        store_.apply(store_.applied_index() + 1, {now_, rng_.next(), std::move(operation)});
    ASSERT_TRUE(outcome.answer.ok()) << outcome.answer.error().message;
    orchestrator_.applied(outcome.changes, now_);
    for (const Change& change : outcome.changes) {
      if (const auto* task = std::get_if<Task>(&change.object)) changed_.push_back(task->id);
    }
  }
  bool propose() {
    std::vector<Orchestrator::Proposal> proposals = orchestrator_.take_proposals(now_);
    for (auto& [service, operation] : proposals) {
      apply(std::move(operation));
      orchestrator_.answered(service, true, now_);
    }
    return !proposals.empty() || orchestrator_.next_deadline() == WallTime();
  }
  bool obey() {
    for (const TaskId& id : std::exchange(changed_, {})) {
      const Task* task = store_.task(id);
      if (!obeys || task == nullptr || task->is_over() || is_pending(*task)) continue;
      const TaskState state = std::min(task->desired, TaskState::kShutdown);
      if (state > task->status.state) report(*task, state);
    }
    return !changed_.empty();
  }

  const ServiceId id_ = id_of<ServiceId>("web");
  ServiceSpec web_;
  Store store_;
  SeededRng rng_{1};
  WallTime now_{1'700'000'000'000'000'000};
  Orchestrator orchestrator_{store_, rng_, summarize};
  std::vector<TaskId> changed_;
  size_t started_ = 0;
};

ServiceSpec web_with_port(ServiceMode mode) {
  ServiceSpec spec{.name = "web", .mode = mode};
  spec.task.image = "web:1";
  spec.ports = {{80, 8080}};
  spec.update.delay = std::chrono::seconds(2);
  return spec;
}

using Costs = std::map<std::string, uint64_t>;
constexpr char kNodeStep[] = "a node is paused and activated";

// Each step is taken twice and counted the second time. The first one pays for what has piled up
// in the service's ranking of the nodes (scheduler.h).
void count_step(Costs& costs, const std::string& name, CountedCluster& cluster,
                const std::function<void(const Task&)>& step) {
  step(cluster.some_task());
  const Task task = cluster.some_task();
  costs[name] = count_instructions([&] { step(task); });
}

Costs costs_of_a_service(const ClusterSize& size, const ServiceSpec& spec) {
  Costs costs;
  CountedCluster cluster(size, spec);
  cluster.obeys = false;
  cluster.create();
  const Task starting = cluster.some_task();
  costs["a task starts while all others do"] = count_instructions([&] {
    for (const TaskState state : {TaskState::kPreparing, TaskState::kRunning}) {
      cluster.report(starting, state);
      cluster.settle();
    }
  });
  cluster.start_all();
  const auto replace = [&](const Task& task) {
    cluster.report(task, TaskState::kFailed);
    cluster.settle();
    cluster.await_task();
  };
  count_step(costs, "a task fails and is replaced", cluster, replace);
  const Task only = cluster.some_task("s7x");
  costs["the only task of a service is replaced"] = count_instructions([&] { replace(only); });
  count_step(costs, kNodeStep, cluster, [&](const Task& task) {
    for (const Availability availability : {Availability::kPause, Availability::kActive}) {
      cluster.set_availability(task.node_id, availability);
      cluster.settle();
    }
  });
  cluster.release();
  count_step(costs, "an update takes a step", cluster, [&](const Task&) { cluster.await_task(); });
  EXPECT_EQ(cluster.service().update.state, UpdateState::kUpdating);
  return costs;
}

void expect_same_costs(const ServiceSpec& spec, size_t nodes = 1000) {
  Costs small = costs_of_a_service({100, 100, 100}, spec);
  const Costs large = costs_of_a_service({nodes, 1000, 1000}, spec);
  // A node's change costs what its tasks do.
  if (nodes != 1000) small.erase(kNodeStep);
  for (const auto& [step, cost] : small) {
    std::cout << step << ": " << cost << " and " << large.at(step) << " instructions\n";
    EXPECT_LE(large.at(step), 2 * cost) << step;
  }
}

TEST(PlanningCost, OfAReplicatedService) {
  SHOAL_RUN_COUNTED();
  expect_same_costs(web_with_port(ServiceMode::kReplicated));
}

TEST(PlanningCost, OfAReplicatedServiceOnCrowdedNodes) {
  SHOAL_RUN_COUNTED();
  expect_same_costs(web_with_port(ServiceMode::kReplicated), 100);
}

TEST(PlanningCost, OfAServiceThatStartsFirstAndIsSpreadOverZones) {
  SHOAL_RUN_COUNTED();
  ServiceSpec spec = web_with_port(ServiceMode::kReplicated);
  spec.update.order = UpdateOrder::kStartFirst;
  spec.task.placement.spread = {"node.labels.zone"};
  spec.task.placement.constraints = {"node.labels.zone!=0"};
  expect_same_costs(spec);
}

TEST(PlanningCost, OfAGlobalService) {
  SHOAL_RUN_COUNTED();
  expect_same_costs(web_with_port(ServiceMode::kGlobal));
}

TEST(PlanningCost, OfStableSlotsWithVolumes) {
  SHOAL_RUN_COUNTED();
  ServiceSpec spec = web_with_port(ServiceMode::kReplicated);
  spec.labels[kStableLabel] = "true";
  spec.task.container = "data";
  expect_same_costs(spec);
}

TEST(PlanningCost, OfAJobThatIsUnderWay) {
  SHOAL_RUN_COUNTED();
  const auto cost_with = [](uint32_t replicas) {
    ServiceSpec spec{.name = "web", .mode = ServiceMode::kReplicatedJob};
    spec.task.image = "web:1";
    spec.most_concurrent = replicas / 2;
    CountedCluster cluster({10, 0, replicas}, spec);
    cluster.create();
    const auto complete = [&](const Task& task) {
      cluster.report(task, TaskState::kComplete);
      cluster.settle();
    };
    for (uint32_t i = 0; i < replicas / 10; ++i) complete(cluster.some_task());
    Costs costs;
    count_step(costs, "", cluster, complete);
    EXPECT_EQ(cluster.started(), replicas / 2 + replicas / 10 + 2);
    return costs.at("");
  };
  EXPECT_LE(cost_with(1000), 2 * cost_with(100));
}

TEST(PlanningCost, OfAServiceWhoseOtherTasksArePending) {
  SHOAL_RUN_COUNTED();
  const auto cost_with = [](uint32_t replicas) {
    ServiceSpec spec = web_with_port(ServiceMode::kReplicated);
    spec.task.placement.most_per_node = 1;
    CountedCluster cluster({10, 0, replicas}, spec);
    cluster.create();
    Costs costs;
    count_step(costs, "", cluster, [&](const Task& task) {
      cluster.report(task, TaskState::kFailed);
      cluster.settle();
    });
    return costs.at("");
  };
  EXPECT_LE(cost_with(1000), 2 * cost_with(100));
}

}  // namespace
}  // namespace shoal::manager
