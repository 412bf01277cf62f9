// A test fixture: one service with a local volume, and no task history.
#pragma once

#include "manager/control/service_slots.h"
#include "manager/orchestrator/orchestrator_fixture.h"

namespace shoal::manager {

class SlotHomesTest : public OrchestratorTest {
 protected:
  SlotHomesTest() {
    db_.task.container = "data";
    db_.task.restart.delay = Duration::zero();
    SetClusterSettings settings;
    settings.settings.task_history = 0;
    apply(settings);
  }

  // Starts the service on h3, which the scheduler would choose last.
  void start(bool stable) {
    if (stable) db_.labels[kStableLabel] = "true";
    for (const char* name : {"h1", "h2"}) set_availability(name, Availability::kPause);
    create(db_);
    pass(2);
    for (const char* name : {"h1", "h2"}) set_availability(name, Availability::kActive);
  }
  void opt_out() { db_.labels[kStableLabel] = "false"; }
  void change() {
    update(db_);
    pass(25);
  }
  const Service& service() const { return *store_.service(id_of<ServiceId>("web")); }
  // Returns the slot's current task as `service ps` shows it.
  control::TaskView current(uint32_t slot = 1) const {
    auto views = *control::list_tasks(store_, "web", "", {});
    control::note_left_data(store_, summarize, views);
    for (const control::TaskView& view : views) {
      const Task& task = view.task;
      if (task.slot == slot && task.desired == TaskState::kRunning && !task.is_over()) return view;
    }
    return {};
  }
  std::pair<std::vector<Prefix>, Mac> address() const {
    const Endpoint* endpoint = store_.endpoints_of_task(current().task.id).at(0);
    return {endpoint->addresses, endpoint->mac};
  }
  void crash(uint32_t slot = 1) {
    const Task task = current(slot).task;
    ReportTasks report{task.node_id, {{task.id, {TaskState::kFailed, now_}}}};
    keep_stable_addresses(store_, report);
    apply(report);
    pass(3);
  }
  std::vector<std::string> codes() const {
    std::vector<std::string> out;
    for (const HealthWarning& warning : orchestrator_.warnings())
      out.push_back(warning.code.name());
    return out;
  }
  std::string check(const ServiceSpec& spec, const Service* before = nullptr) const {
    const Status status = control::check_service_labels(store_, spec, before, summarize);
    return status ? "" : status.error().message;
  }
  // Sets the label that a message names.
  void follow(const std::string& message) {
    const size_t start = message.find("shoal.release=") + sizeof kReleaseLabel;
    db_.labels[kReleaseLabel] = message.substr(start, message.find(' ', start) - start);
    EXPECT_EQ(check(db_, &service()), "");
    change();
  }

  ServiceSpec db_ = spec(1);
};

}  // namespace shoal::manager
