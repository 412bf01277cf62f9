// A test fixture for the replacement of tasks: one service, and ways to look at its slots.
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "manager/orchestrator/orchestrator_fixture.h"
#include "model/node_conditions.h"

namespace shoal::manager {

class HandoverTest : public OrchestratorTest {
 protected:
  using Nodes = std::map<std::string, size_t>;
  using Lines = std::vector<std::string>;

  static constexpr ServicePort kHostPort{80, 8080, Protocol::kTcp, PublishMode::kHost};

  const Service& service() const { return *store_.service(id_of<ServiceId>("web")); }
  const UpdateStatus& status() const { return service().update; }
  // Starts the service while only these nodes accept tasks.
  void start(const std::set<std::string>& nodes = {"h1", "h2", "h3"}) {
    for (const char* name : {"h1", "h2", "h3"}) {
      if (!nodes.contains(name)) set_availability(name, Availability::kPause);
    }
    create(web_);
    pass(3);
    for (const char* name : {"h1", "h2", "h3"}) set_availability(name, Availability::kActive);
    pass();
  }
  void change() {
    update(web_);
    propose();
  }
  void release() {
    web_.task.image += "+";
    change();
  }
  void set_condition(const std::string& node, NodeState state, NodeCondition condition) {
    const NodeStatus status = node_status(state, only_condition(condition));
    apply(UpdateNode{.id = id_of<NodeId>(node), .status = status});
    propose();
  }
  void fail(const Task& task) {
    apply(ReportTasks{task.node_id, {{task.id, {TaskState::kFailed, now_}}}});
    propose();
  }

  // Returns the service's tasks, oldest first.
  std::vector<const Task*> tasks() const {
    std::vector<const Task*> out = store_.tasks_of(service().id);
    std::ranges::sort(out, [](const Task* a, const Task* b) { return is_older(*a, *b); });
    return out;
  }
  // Describes each task as "r1 running/ready": revision, state and desired state. Oldest first.
  Lines history() const {
    Lines out;
    for (const Task* task : tasks()) {
      out.push_back("r" + std::to_string(task->revision) + " " +
                    std::string(name_of(task->status.state)) + "/" +
                    std::string(name_of(task->desired)));
    }
    return out;
  }
  size_t count(const std::string& line) const {
    return static_cast<size_t>(std::ranges::count(history(), line));
  }
  std::set<TaskId> serving() const {
    std::set<TaskId> out;
    for (const Task* task : tasks()) {
      if (is_wanted(*task) && is_serving(task->status)) out.insert(task->id);
    }
    return out;
  }
  // Lets time pass, and returns the lowest number of tasks that served.
  size_t fewest_during(int seconds) {
    propose();
    size_t fewest = serving().size();
    for (; seconds > 0; --seconds) {
      pass();
      fewest = std::min(fewest, serving().size());
    }
    return fewest;
  }
  Lines codes() const {
    Lines out;
    for (const HealthWarning& warning : orchestrator_.warnings())
      out.push_back(warning.code.name());
    return out;
  }

  ServiceSpec web_ = spec(1);
};

}  // namespace shoal::manager
