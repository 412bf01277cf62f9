#include "cli/client/services/task_exits.h"

#include <gtest/gtest.h>

#include "model/task_conditions.h"

namespace shoal::cli {
namespace {

TEST(PendingExits, AreTheProcessesThatWereToldToStop) {
  using State = manager::TaskState;
  control::ListTasksResponse tasks;
  const auto add = [&tasks](const char* service, const char* node, State desired, State state) {
    control::ListedTask& listed = *tasks.add_tasks();
    listed.set_service(service);
    listed.set_node(node);
    listed.mutable_task()->set_service_id(service);
    listed.mutable_task()->set_node_id(node);
    listed.mutable_task()->set_slot(static_cast<uint32_t>(tasks.tasks_size()));
    listed.mutable_task()->set_desired(static_cast<uint32_t>(desired));
    listed.mutable_task()->mutable_status()->set_state(static_cast<uint32_t>(state));
  };
  add("web", "h1", State::kRemove, State::kRunning);
  add("web", "h1", State::kShutdown, State::kStarting);
  add("web", "h1", State::kRunning, State::kRunning);
  add("web", "h1", State::kShutdown, State::kFailed);
  add("web", "h1", State::kRemove, State::kPreparing);
  add("web", "h2", State::kRemove, State::kRunning);
  add("db", "h1", State::kRemove, State::kRunning);
  control::ListNodesResponse nodes;
  common::Node& silent = *nodes.add_nodes();
  silent.set_id("h2");
  silent.mutable_status()->set_state(common::NODE_STATE_DOWN);

  const PendingExits pending = pending_exits({"web"}, tasks, nodes);
  EXPECT_EQ(pending.awaited, (std::vector<std::string>{"web.1 on node h1", "web.2 on node h1"}));
  EXPECT_EQ(pending.down_nodes, std::set<std::string>{"h2"});
}

}  // namespace
}  // namespace shoal::cli
