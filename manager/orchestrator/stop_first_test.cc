// Under stop-first, no task starts while another task of its slot is alive on a reachable node.
#include <map>
#include <tuple>

#include "manager/orchestrator/orchestrator_fixture.h"
#include "manager/store/stable_addresses.h"
#include "model/node_conditions.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

enum class Workload { kPlain, kGlobal, kVolume, kStable };

// The nodes start and stop their containers slowly, and keep them running while they are down.
class StopFirstTest : public OrchestratorTest,
                      public testing::WithParamInterface<std::tuple<Workload, int>> {
 protected:
  StopFirstTest() {
    if (kind_ == Workload::kGlobal) wanted_.mode = ServiceMode::kGlobal;
    if (kind_ >= Workload::kVolume) wanted_.task.container = "data";
    if (kind_ == Workload::kStable) wanted_.labels[kStableLabel] = "true";
    wanted_.task.placement.constraints = {"node.labels.out!=yes"};
    wanted_.task.restart.delay = Duration::zero();
    wanted_.update.on_failure = wanted_.rollback.on_failure = FailureAction::kContinue;
    SetClusterSettings settings;
    settings.settings.task_history = static_cast<uint32_t>(dice_.below(3));
    apply(settings);
    create(wanted_);
  }

  bool is_ready(const NodeId& id) const {
    return store_.node(id)->status.state == NodeState::kReady;
  }

  void start(const Task& task) {
    const Service& service = *store_.service(task.service_id);
    const SlotKey slot = key_of(service, task);
    for (const auto& [id, other] : containers_) {
      EXPECT_FALSE(key_of(service, other) == slot && is_ready(other.node_id))
          << "task " << task.id.str() << " starts while " << id.str() << " runs";
    }
    containers_.emplace(task.id, task);
    ++starts_;
    if (kind_ != Workload::kStable) return;
    const std::pair identity(task.node_id, store_.endpoints_of_task(task.id).at(0)->addresses);
    EXPECT_TRUE(identities_.try_emplace(slot, identity).first->second == identity)
        << "stable slot " << task.slot << " changed its node or its address";
  }

  // Returns the next state of a task on a ready node.
  TaskStatus advance(const Task& task, bool faulty) {
    TaskStatus status = task.status;
    status.at = now_;
    if (!is_wanted(task) || is_stopping(status)) {
      containers_.erase(task.id);
      status.state = is_stopping(status) ? TaskState::kFailed : TaskState::kShutdown;
    } else if (status.state == TaskState::kAssigned) {
      status.state = TaskState::kPreparing;
    } else if (task.desired == TaskState::kReady) {
      status.state = TaskState::kReady;
    } else if (status.state < TaskState::kRunning) {
      start(task);
      status = {TaskState::kRunning, now_, now_, "", 0, "container"};
    } else if (faulty && dice_.below(20) == 0) {
      status.exit_code = kStoppingExitCode;
    }
    return status;
  }

  void serve(bool faulty) {
    for (const Task* task : store_.tasks_of(id_of<ServiceId>("web"))) {
      if (task->is_over() || task->status.state == TaskState::kPending) continue;
      if (!is_ready(task->node_id) || (faulty && dice_.below(3) != 0)) continue;
      ReportTasks report{task->node_id, {{task->id, advance(*task, faulty)}}};
      keep_stable_addresses(store_, report);
      apply(report);
    }
  }

  void disturb() {
    const NodeId node = id_of<NodeId>("h" + std::to_string(1 + dice_.below(3)));
    NodeSpec node_spec = store_.node(node)->spec;
    const bool well = dice_.below(3) != 0;
    wanted_ = store_.service(id_of<ServiceId>("web"))->spec;
    switch (dice_.below(24)) {
      case 0: {
        NodeStatus status{well ? NodeState::kReady : NodeState::kDown};
        if (!well && dice_.below(3) == 0)
          status.conditions = only_condition(NodeCondition::kNoSession);
        return apply(UpdateNode{.id = node, .status = status});
      }
      case 1:
        node_spec.availability = static_cast<Availability>(well ? 0 : 1 + dice_.below(2));
        return apply(UpdateNode{.id = node, .spec = node_spec});
      case 2:
        node_spec.labels["out"] = well ? "no" : "yes";
        return apply(UpdateNode{.id = node, .spec = node_spec});
      case 3:
        wanted_.replicas = static_cast<uint32_t>(dice_.below(4));
        return update(wanted_);
      case 4:
        wanted_.task.image = "web:" + std::to_string(dice_.below(3));
        wanted_.update.parallelism = static_cast<uint32_t>(dice_.below(3));
        return update(wanted_);
      case 5:
        return apply(UpdateService{id_of<ServiceId>("web"), 0, {}, true});
      case 6:
        // A proposal is lost with its leader.
        (void)orchestrator_.take_proposals(now_);
        return orchestrator_.become_leader();
      default:
        return;
    }
  }

  const Workload kind_ = std::get<0>(GetParam());
  SeededRng dice_{static_cast<uint64_t>(std::get<1>(GetParam()))};
  ServiceSpec wanted_ = spec(2);
  std::map<TaskId, Task> containers_;  // that run
  std::map<SlotKey, std::pair<NodeId, std::vector<Prefix>>> identities_;
  size_t starts_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Seeds, StopFirstTest,
                         testing::Combine(testing::Values(Workload::kPlain, Workload::kGlobal,
                                                          Workload::kVolume, Workload::kStable),
                                          testing::Range(1, 9)));

TEST_P(StopFirstTest, ASlotNeverStartsASecondTask) {
  // In some seeds, the stable slots wait for their nodes most of the time.
  for (int step = 0; step < (starts_ > 10 ? 1000 : 5000) && !HasFailure(); ++step) {
    now_ = now_ + std::chrono::milliseconds(1 + dice_.below(2000));
    disturb();
    propose();
    serve(true);
  }
  EXPECT_GT(starts_, 10U);

  for (const char* name : {"h1", "h2", "h3"}) {
    NodeSpec node_spec{store_.node(id_of<NodeId>(name))->spec.role};
    apply(UpdateNode{.id = id_of<NodeId>(name), .spec = node_spec});
    set_state(name, NodeState::kReady);
  }
  for (int step = 0; step < 60; ++step) {
    now_ = now_ + std::chrono::seconds(1);
    propose();
    serve(false);
  }
  const Service& service = *store_.service(id_of<ServiceId>("web"));
  EXPECT_EQ(containers_.size(), service.is_global() ? 3 : service.spec.replicas);
  for (const auto& [id, task] : containers_) EXPECT_EQ(task.revision, service.revision);
  EXPECT_LE(store_.endpoint_count(), 4U) << "one for each of at most three slots, and the VIP";
}

}  // namespace
}  // namespace shoal::manager
