#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "cli/client/maintenance/drain_progress.h"
#include "cli/client/maintenance/rebalance_progress.h"
#include "model/project_services.h"
#include "model/services.h"

namespace shoal::cli {
namespace {

using manager::TaskState;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// The service is "web", and a node's ID is its hostname.
class HandoverTest : public testing::Test {
 protected:
  services::Task& add_task(const std::string& node, TaskState state, uint32_t slot = 1) {
    control::ListedTask& listed = tasks_.emplace_back();
    listed.set_service("web");
    listed.set_node(node);
    services::Task& task = *listed.mutable_task();
    task.set_id("task" + std::to_string(tasks_.size()));
    task.set_service_id("web");
    task.set_slot(slot);
    task.set_node_id(node);
    task.set_created_at(static_cast<int64_t>(tasks_.size()) * 10);
    set_state(task, TaskState::kRunning, state);
    return task;
  }
  static void set_state(services::Task& task, TaskState desired, TaskState state) {
    task.set_desired(static_cast<uint32_t>(desired));
    task.mutable_status()->set_state(static_cast<uint32_t>(state));
    if (state == TaskState::kRunning) task.mutable_status()->set_running_at(1);
  }
  static void shut_down(services::Task& task) {
    set_state(task, TaskState::kShutdown, TaskState::kShutdown);
  }
  SlotTasks slots() const { return group_by_slot({tasks_.begin(), tasks_.end()}); }

  std::deque<control::ListedTask> tasks_;
  Instant now_{};
};

class DrainProgressTest : public HandoverTest {
 protected:
  DrainProgressTest() {
    node_.set_id("h1");
    node_.mutable_description()->set_hostname("h1");
  }
  HandoverReport look(Duration later = {}) {
    now_ = now_ + later;
    return progress_.look(node_, slots(), now_);
  }

  common::Node node_;
  DrainProgress progress_;
};

TEST_F(DrainProgressTest, WaitsForTheSuccessorAndForTheOldTask) {
  services::Task& old = add_task("h1", TaskState::kRunning);
  add_task("h2", TaskState::kRunning, 2);
  EXPECT_THAT(look().lines, ElementsAre("overall progress: 0 out of 1 tasks", "web.1: waiting"));
  services::Task& fresh = add_task("h2", TaskState::kStarting);
  EXPECT_FALSE(look(std::chrono::hours(1)).done);
  set_state(fresh, TaskState::kRunning, TaskState::kRunning);
  EXPECT_FALSE(look().done);
  set_state(old, TaskState::kShutdown, TaskState::kRunning);
  EXPECT_EQ(look().lines[1], "web.1: stopping, new task running on h2");
  shut_down(old);
  const HandoverReport end = look();
  EXPECT_TRUE(end.done && !end.error && end.warnings.empty());
  EXPECT_THAT(end.lines, ElementsAre("overall progress: 1 out of 1 tasks", "web.1: running on h2"));
}

TEST_F(DrainProgressTest, ResumesAnInterruptedWaitButIgnoresOldHistory) {
  shut_down(add_task("h1", TaskState::kRunning));
  add_task("h2", TaskState::kStarting);
  shut_down(add_task("h1", TaskState::kRunning, 2));
  set_state(add_task("h2", TaskState::kRunning, 2), TaskState::kRunning, TaskState::kFailed);
  const HandoverReport report = look();
  EXPECT_FALSE(report.done);
  EXPECT_THAT(report.lines,
              ElementsAre("overall progress: 0 out of 1 tasks", "web.1: starting on h2"));
}

TEST_F(DrainProgressTest, GlobalTasksOnlyHaveToEnd) {
  services::Task& old = add_task("h1", TaskState::kRunning, 0);
  add_task("h2", TaskState::kStarting, 0);
  EXPECT_FALSE(look().done);
  shut_down(old);
  EXPECT_TRUE(look().done);
  EXPECT_EQ(look().lines[1], "web: stopped");
}

TEST_F(DrainProgressTest, FailsForASuccessorWithoutAPlaceUnlessThatIsAllowed) {
  shut_down(add_task("h1", TaskState::kRunning));
  add_task("", TaskState::kPending).mutable_status()->set_message("no suitable node");
  EXPECT_FALSE(look().done);
  const auto pending = HasSubstr("task web.1 is not running (pending: no suitable node)");
  EXPECT_THAT(look(kDrainSettleTime).error.value_or(Error()).message, pending);
  progress_.allow_outage();
  const HandoverReport end = look();
  EXPECT_TRUE(end.done && !end.error);
  EXPECT_THAT(end.warnings, ElementsAre(pending));
}

TEST_F(DrainProgressTest, OnlyATaskThatNeverRestartsNeedsNoSuccessor) {
  shut_down(add_task("h1", TaskState::kRunning));
  look();
  EXPECT_TRUE(look(kDrainSettleTime).error);
  progress_.set_unreplaced({"web"});
  const HandoverReport end = look();
  EXPECT_TRUE(end.done && !end.error && end.warnings.empty());

  services::Service service;
  EXPECT_FALSE(may_stay_unreplaced(service));
  service.mutable_spec()->mutable_task()->mutable_restart()->set_condition(services::Restart::NONE);
  EXPECT_TRUE(may_stay_unreplaced(service));
  (*service.mutable_spec()->mutable_labels())[manager::kResumeLabel] = "true";
  EXPECT_FALSE(may_stay_unreplaced(service));
  service.set_stopped(true);
  EXPECT_TRUE(may_stay_unreplaced(service));
}

TEST_F(DrainProgressTest, WarnsAboutDataThatStayedBehind) {
  shut_down(add_task("h1", TaskState::kRunning));
  services::Task& fresh = add_task("h2", TaskState::kStarting);
  fresh.mutable_status()->set_message("data stayed behind");
  EXPECT_THAT(look().warnings, IsEmpty());
  set_state(fresh, TaskState::kRunning, TaskState::kRunning);
  EXPECT_THAT(look().warnings, ElementsAre("task web.1 is running on h2 (data stayed behind)"));
  progress_ = DrainProgress();
  EXPECT_THAT(look().warnings, ElementsAre("task web.1 is running on h2 (data stayed behind)"));
}

TEST_F(DrainProgressTest, FailsIfATaskMustKeepRunningOnTheNode) {
  add_task("h1", TaskState::kRunning);
  add_task("", TaskState::kPending);
  look();
  const HandoverReport end = look(kDrainSettleTime);
  ASSERT_TRUE(end.done && end.error);
  EXPECT_THAT(end.error->message, HasSubstr("task web.1 still runs on node h1"));
}

TEST_F(DrainProgressTest, GivesAFailedSuccessorTimeToRestart) {
  shut_down(add_task("h1", TaskState::kRunning));
  add_task("h2", TaskState::kRejected).mutable_status()->set_message("no such image");
  add_task("h2", TaskState::kPreparing);
  look();
  EXPECT_FALSE(look(kDrainSettleTime).done);
  const HandoverReport end = look(kDrainFailureTime);
  ASSERT_TRUE(end.done && end.error);
  EXPECT_THAT(end.error->message, HasSubstr("(rejected on h2: no such image)"));
}

TEST_F(DrainProgressTest, DoesNotMistakeACrashLoopForASuccess) {
  services::Task& old = add_task("h1", TaskState::kRunning);
  look();
  shut_down(old);
  services::Task* fresh = &add_task("h2", TaskState::kStarting);
  HandoverReport report;
  for (int attempt = 0; attempt < 100 && !report.done; ++attempt) {
    set_state(*fresh, TaskState::kShutdown, TaskState::kFailed);
    fresh = &add_task("h2", TaskState::kRunning);
    report = look(std::chrono::seconds(2));
  }
  ASSERT_TRUE(report.done && report.error);
  EXPECT_THAT(report.error->message, HasSubstr("(failed on h2; now running on h2)"));
}

TEST_F(DrainProgressTest, WatchesTheSuccessorForTheMonitorPeriod) {
  progress_.set_monitor(std::chrono::seconds(2));
  services::Task& old = add_task("h1", TaskState::kRunning);
  look();
  shut_down(old);
  services::Task& fresh = add_task("h2", TaskState::kRunning);
  EXPECT_EQ(look().lines.back(), "verify: Waiting 2 seconds to verify that tasks are stable...");
  EXPECT_FALSE(look(std::chrono::seconds(1)).done);
  EXPECT_TRUE(DrainProgress(progress_).look(node_, slots(), now_ + std::chrono::seconds(1)).done);
  set_state(fresh, TaskState::kRunning, TaskState::kFailed);
  EXPECT_FALSE(look(std::chrono::seconds(1)).done);
  EXPECT_TRUE(look(kDrainFailureTime).error);
}

TEST_F(DrainProgressTest, AcceptsASuccessorThatRecovers) {
  shut_down(add_task("h1", TaskState::kRunning));
  add_task("h2", TaskState::kRejected);
  services::Task& fresh = add_task("", TaskState::kPending);
  look();
  EXPECT_FALSE(look(kDrainSettleTime).done);
  set_state(fresh, TaskState::kRunning, TaskState::kRunning);
  EXPECT_FALSE(look().done);
  const HandoverReport end = look(kDrainRecoveryTime);
  EXPECT_TRUE(end.done && !end.error && end.warnings.empty());
}

TEST_F(DrainProgressTest, DoesNotWaitForANodeThatIsDown) {
  set_state(add_task("h1", TaskState::kRunning), TaskState::kShutdown, TaskState::kRunning);
  add_task("h2", TaskState::kRunning);
  EXPECT_FALSE(look().done);
  node_.mutable_status()->set_state(common::NODE_STATE_DOWN);
  EXPECT_TRUE(look().done);
  EXPECT_THAT(look().warnings, ElementsAre(HasSubstr("node h1 is down")));
}

TEST_F(DrainProgressTest, WarnsIfTheQuorumDependsOnTheNode) {
  control::ListNodesResponse all;
  for (uint64_t i = 0; i < 4; ++i) {
    common::Node& node = *all.add_nodes();
    node.set_id("h" + std::to_string(i));
    node.mutable_manager()->set_raft_id(i);
    node.mutable_manager()->set_reachable(i != 0);
  }
  EXPECT_EQ(quorum_warning(all.nodes(1), all), "");
  all.mutable_nodes(3)->mutable_manager()->set_reachable(false);
  EXPECT_THAT(quorum_warning(all.nodes(1), all), HasSubstr("(1 of 3 reachable, 2 needed)"));
  EXPECT_EQ(quorum_warning(all.nodes(3), all), "");
  EXPECT_EQ(quorum_warning(all.nodes(0), all), "");
}

class RebalanceProgressTest : public HandoverTest {
 protected:
  RebalanceProgressTest() {
    old_.set_move_to("h3");
    old_.set_move_requested_at(old_.created_at() + 1);
  }
  static control::RebalanceServicesResponse plan() {
    control::RebalanceServicesResponse out;
    auto& move = *out.add_moves();
    move.set_task_id("task1");
    move.set_service_id("web");
    move.set_service("web");
    move.set_slot(1);
    move.set_from("h1");
    move.set_to("h3");
    return out;
  }
  HandoverReport look(Duration later = {}) {
    now_ = now_ + later;
    return progress_.look(slots(), down_, now_);
  }

  services::Task& old_ = add_task("h1", TaskState::kRunning);
  std::set<std::string> down_;
  RebalanceProgress progress_{plan(), std::chrono::seconds(5)};
};

TEST_F(RebalanceProgressTest, WatchesTheNewTaskForTheMonitorPeriod) {
  EXPECT_EQ(look().lines[1], "web.1: waiting");
  add_task("h3", TaskState::kRunning);
  set_state(old_, TaskState::kShutdown, TaskState::kRunning);
  EXPECT_FALSE(look(std::chrono::hours(1)).done);
  down_ = {"h1"};
  EXPECT_FALSE(look().done);
  const HandoverReport end = look(std::chrono::seconds(5));
  EXPECT_TRUE(end.done && !end.error);
  EXPECT_THAT(end.lines, ElementsAre("overall progress: 1 out of 1 tasks", "web.1: running on h3",
                                     "verify: Moved 1 task"));
}

TEST_F(RebalanceProgressTest, FailsWhenTheManagersGiveUp) {
  add_task("h3", TaskState::kRejected).mutable_status()->set_message("no such image");
  EXPECT_FALSE(look().done);
  old_.clear_move_to();
  const HandoverReport end = look();
  ASSERT_TRUE(end.done && end.error);
  EXPECT_EQ(end.error->message,
            "could not move 1 task (web.1: stays on h1, new task rejected on h3: no such image): "
            "check the tasks with `shoal service ps web`");
}

TEST_F(RebalanceProgressTest, FailsIfTheNewTaskEndsDuringTheMonitorPeriod) {
  shut_down(old_);
  services::Task& fresh = add_task("h3", TaskState::kRunning);
  EXPECT_FALSE(look().done);
  set_state(fresh, TaskState::kRunning, TaskState::kFailed);
  add_task("h3", TaskState::kReady);
  EXPECT_TRUE(look().error);
}

TEST_F(RebalanceProgressTest, EndsWhenTheMoveIsCanceledOrTheServiceIsRemoved) {
  old_.clear_move_to();
  EXPECT_THAT(look().error.value_or(Error()).message, HasSubstr("run the rebalance again"));
  tasks_.clear();
  EXPECT_EQ(look().lines[1], "web.1: removed");
  EXPECT_THAT(look().warnings, IsEmpty());
}

TEST_F(RebalanceProgressTest, PrintsThePlan) {
  control::RebalanceServicesResponse answer = plan();
  auto& stay = *answer.add_stays();
  stay.set_service("db");
  stay.set_reason("an update is paused");
  control::ListNodesResponse nodes;
  common::Node& node = *nodes.add_nodes();
  node.mutable_description()->set_hostname("h2");
  node.mutable_spec()->set_availability(common::AVAILABILITY_DRAIN);
  EXPECT_EQ(rebalance_plan_text(answer, nodes, true),
            "web.1 would move from h1 to h3\nThe tasks of db stay: an update is paused\n"
            "Node h2 gets no tasks: it is drained\n");
  EXPECT_EQ(rebalance_plan_text({}, {}, false), "Nothing to move.\n");
  std::string json = rebalance_plan_json(answer);
  std::erase_if(json, [](char c) { return c == ' ' || c == '\n'; });
  EXPECT_EQ(json, R"({"Moves":[{"Service":"web","Slot":1,"TaskID":"task1","From":"h1","To":"h3",)"
                  R"("InProgress":false}],"Stays":[{"Service":"db","Slot":0,"Node":"",)"
                  R"("Reason":"anupdateispaused"}]})");
}

}  // namespace
}  // namespace shoal::cli
