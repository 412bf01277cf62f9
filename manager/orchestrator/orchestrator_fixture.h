// A test fixture: the orchestrator on a real store, with three nodes that obey it.
#pragma once

#include <map>
#include <string>

#include "manager/orchestrator/oracle_fixture.h"
#include "manager/store/revocable.h"
#include "manager/store/stable_addresses.h"
#include "manager/store/store_fixture.h"
#include "model/released_sentences.h"

namespace shoal::manager {

class OrchestratorTest : public StoreTest {
 protected:
  OrchestratorTest() {
    run(network_op("shop"));
    for (const char* name : {"h1", "h2", "h3"}) {
      set_state(name, NodeState::kReady);
      report_version(name);
    }
    orchestrator_.become_leader();
  }

  void apply(Operation operation) {
    orchestrator_.applied(run(std::move(operation)).changes, now_);
  }
  void set_state(const std::string& node, NodeState state) {
    UpdateNode op;
    op.id = id_of<NodeId>(node);
    op.status = NodeStatus{state, "", {}};
    apply(op);
  }
  void report_version(const std::string& node) {
    UpdateNode op{.id = id_of<NodeId>(node)};
    op.description = store_.node(op.id)->description;
    op.description->state_version = state_version();
    apply(op);
  }
  void set_availability(const std::string& node, Availability availability) {
    UpdateNode op;
    op.id = id_of<NodeId>(node);
    op.spec = store_.node(op.id)->spec;
    op.spec->availability = availability;
    apply(op);
  }
  static ServiceSpec spec(uint32_t replicas) {
    ServiceSpec spec;
    spec.name = "web";
    spec.replicas = replicas;
    spec.task.image = "web:1";
    spec.task.networks.push_back({id_of<NetworkId>("shop"), {}, {}});
    return spec;
  }
  void create(const ServiceSpec& spec) { apply(CreateService{id_of<ServiceId>("web"), spec}); }
  void update(const ServiceSpec& spec) {
    apply(UpdateService{id_of<ServiceId>("web"), 0, spec, false});
  }

  // A stored status without a reason must give the same reason by its message.
  static void expect_released_sentences(const Outcome& outcome) {
    for (const Change& change : outcome.changes) {
      const auto* task = std::get_if<Task>(&change.object);
      if (task == nullptr || task->status.state != TaskState::kPending) continue;
      const TaskStatus& status = task->status;
      EXPECT_EQ(released_reason(status.state, status.message), status.reason) << status.message;
    }
  }
  // Skips the slices that only prepare a plan.
  std::vector<Orchestrator::Proposal> next_proposals() {
    for (;;) {
      auto proposals = orchestrator_.take_proposals(now_);
      if (!proposals.empty() || orchestrator_.next_deadline() != WallTime()) return proposals;
    }
  }
  // Proposes what is wanted till nothing is; returns how many commands it took.
  size_t propose() {
    size_t count = 0;
    for (;; ++count) {
      // A plan of all slots takes more steps at once in a large service.
      if (store_.task_count() <= kSlotsPerPlan) {
        EXPECT_EQ(compare_plans(store_, orchestrator_, now_), "");
      }
      auto proposals = next_proposals();
      if (proposals.empty()) return count;
      EXPECT_LT(count, 50U) << "it never comes to rest";
      if (count > 50) return count;
      for (auto& proposal : proposals) {
        const Outcome outcome = run(std::move(proposal.operation));
        expect_released_sentences(outcome);
        orchestrator_.applied(outcome.changes, now_);
        orchestrator_.answered(proposal.service, outcome.answer.ok(), now_);
      }
    }
  }
  // A second passes: nodes that are ready carry out what they have.
  void pass(int times = 1) {
    for (; times > 0; --times) {
      now_ = now_ + std::chrono::seconds(1);
      for (const Node* node : store_.nodes()) {
        if (node->status.state != NodeState::kReady || node->id == frozen_) continue;
        ReportTasks news{node->id, {}};
        for (const Task* task : store_.tasks_of_node(node->id)) {
          if (is_revocable(*task)) continue;  // The node is not told of that stop.
          if (task->is_over() || (slow_to_stop_ && !is_wanted(*task))) continue;
          TaskStatus status;
          status.at = now_;
          status.state = std::min(task->desired, TaskState::kShutdown);
          if (node->id == rejecting_) status.state = TaskState::kRejected;
          if (status.state == TaskState::kRunning) status.running_at = now_;
          if (status.state != task->status.state) news.reports.push_back({task->id, status});
        }
        keep_stable_addresses(store_, news);
        if (!news.reports.empty()) apply(news);
      }
      propose();
    }
  }
  std::map<std::string, size_t> running() const {
    std::map<std::string, size_t> out;
    for (const Task* task : store_.tasks_of(id_of<ServiceId>("web"))) {
      const bool runs =
          task->status.state == TaskState::kRunning && task->desired == TaskState::kRunning;
      if (runs) ++out[store_.node_name(task->node_id)];
    }
    return out;
  }

  // In these tests, a container spec is the name of its local volume, or the path of its bind.
  static ContainerSummary summarize(const TaskSpec& task) {
    ContainerSummary out;
    out.has_anonymous_volume = task.container == "anonymous";
    out.writes_shared_volume = out.has_writable_mount = task.container == "nfs";
    if (out.has_anonymous_volume || out.writes_shared_volume) return out;
    if (!task.container.empty()) {
      (task.container.starts_with('/') ? out.data_paths : out.local_volumes).insert(task.container);
    }
    out.writes_data = !task.container.empty();
    out.has_writable_mount = !task.container.empty();
    return out;
  }

  NodeId rejecting_;           // all its tasks, as one without their image does
  NodeId frozen_;              // This node carries out nothing.
  bool slow_to_stop_ = false;  // No task stops while this is set.
  SeededRng rng_{5};
  size_t summaries_ = 0;  // Each plan asks for at least one.
  Orchestrator orchestrator_{store_, rng_, [this](const TaskSpec& task) {
                               ++summaries_;
                               return summarize(task);
                             }};
};

}  // namespace shoal::manager
