// When a task gets traffic before it has passed its health check.
#include <gmock/gmock.h>

#include "manager/dispatcher/services_fixture.h"
#include "model/container/project.h"
#include "model/project_services.h"

namespace shoal::manager {
namespace {

class StartingTasksTest : public ServicesTest {
 protected:
  using Ids = std::set<TaskId>;

  ServiceId create_in_stack(bool of_project) {
    ServiceSpec spec = spec_of("shop_web");
    spec.labels[kStackLabel] = "shop";
    if (of_project) spec.labels[kComposeProjectLabel] = "shop";
    return create(spec);
  }
  TaskId start_one(const ServiceId& service) {
    const TaskId task = place(service, 'a');
    become(task, TaskState::kStarting);
    return task;
  }
  // Also checks that a new leader would find the same backends.
  Ids backends() {
    advance(std::chrono::milliseconds(200));
    const ServiceView sent = views('b').back();
    ServiceViews loaded(store_);
    loaded.begin();
    for (const Task* task : store_.tasks_of(sent.id)) loaded.load(*task);
    EXPECT_TRUE(*loaded.view(sent.id) == sent);
    Ids ids;
    for (const ServiceView::Backend& backend : sent.backends) ids.insert(backend.task);
    return ids;
  }
};

TEST_F(StartingTasksTest, AStackFileWaitsForHealth) {
  start_one(create_in_stack(false));
  EXPECT_EQ(backends(), Ids());
}

TEST_F(StartingTasksTest, AProjectUsesThemOnlyWhileNoTaskIsHealthy) {
  const ServiceId service = create_in_stack(true);
  const TaskId first = start_one(service);
  const TaskId second = start_one(service);
  EXPECT_EQ(backends(), (Ids{first, second}));
  become(first, TaskState::kRunning);
  EXPECT_EQ(backends(), Ids{first});
  const TaskId third = start_one(service);
  EXPECT_EQ(backends(), Ids{first});
  become(first, TaskState::kFailed);
  EXPECT_EQ(backends(), (Ids{second, third}));
  stop(second);
  EXPECT_EQ(backends(), Ids{third});
  follow('a');
  follow('b');
  advance(std::chrono::milliseconds(200));
  EXPECT_EQ(may_stop(second), true);
}

TEST_F(StartingTasksTest, ANodeLearnsThatItsRunningTaskMayNowBeUnhealthy) {
  const ServiceId service = create_in_stack(true);
  run_one(service, 'a');
  ServiceSpec changed = store_.service(service)->spec;
  changed.labels[kServerLabel] = "false";
  clear();
  run(UpdateService{service, 0, changed, false});
  advance(std::chrono::milliseconds(200));
  bool learned = false;
  for (const Assignments& one : told<Assignments>('a')) {
    for (const AssignedTask& task : one.tasks) learned = task.may_be_unhealthy;
  }
  EXPECT_TRUE(learned);
}

}  // namespace
}  // namespace shoal::manager
